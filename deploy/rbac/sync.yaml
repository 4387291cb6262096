# See "Sync" in docs/reference/rbac.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { namespace: flux-system, name: slipway-sync }
rules:
  - { apiGroups: [kustomize.toolkit.fluxcd.io], resources: [kustomizations], resourceNames: [flux-system], verbs: [patch] }
  - { apiGroups: [source.toolkit.fluxcd.io], resources: [gitrepositories], resourceNames: [flux-system], verbs: [patch] }
  - { apiGroups: [argoproj.io], resources: [applications], resourceNames: [root], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { namespace: flux-system, name: slipway-sync }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: slipway-sync }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
