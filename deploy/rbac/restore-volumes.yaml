# See docs/reference/rbac.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: slipway-restore }
rules:
  - { apiGroups: [''], resources: [namespaces], verbs: [get, create] }
  - { apiGroups: [''], resources: [persistentvolumeclaims], verbs: [create, delete] }
  - { apiGroups: [''], resources: [pods], verbs: [list, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: slipway-restore }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-restore }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
