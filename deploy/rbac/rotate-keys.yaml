# See "Rotate keys" in docs/reference/rbac.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: slipway-rotate }
rules:
  - { apiGroups: [source.toolkit.fluxcd.io], resources: [gitrepositories], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: slipway-rotate }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-rotate }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { namespace: flux-system, name: slipway-rotate }
rules:
  - { apiGroups: [''], resources: [secrets], resourceNames: [flux-system, sops-age], verbs: [get, patch] }
  - { apiGroups: [source.toolkit.fluxcd.io], resources: [gitrepositories], resourceNames: [flux-system], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { namespace: flux-system, name: slipway-rotate }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: slipway-rotate }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
