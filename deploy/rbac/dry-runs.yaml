# See "Dry runs" in docs/reference/rbac.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: slipway-dry-run }
rules:
  - { apiGroups: [''], resources: [configmaps, services, persistentvolumeclaims], verbs: [create, patch] }
  - { apiGroups: [apps], resources: [deployments, statefulsets, daemonsets], verbs: [create, patch] }
  - { apiGroups: [batch], resources: [jobs, cronjobs], verbs: [create, patch] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [create, patch] }
  - { apiGroups: [apiregistration.k8s.io], resources: [apiservices], verbs: [get] } # to skip extension API servers
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: slipway-dry-run }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-dry-run }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
