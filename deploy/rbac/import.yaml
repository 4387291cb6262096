# See docs/reference/rbac.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: slipway-import }
rules:
  - { apiGroups: [''], resources: [nodes], verbs: [list] }
  - { apiGroups: [kustomize.toolkit.fluxcd.io], resources: [kustomizations], verbs: [list] }
  - { apiGroups: [source.toolkit.fluxcd.io], resources: [gitrepositories], verbs: [list] }
  - { apiGroups: [argoproj.io], resources: [applications], verbs: [list] }
  - { apiGroups: [fleet.cattle.io], resources: [gitrepos], verbs: [list] }
  - { apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [list] } # optional
  - { apiGroups: [apps], resources: [daemonsets, deployments], verbs: [list] } # optional: the CNI and the engine's settings
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: slipway-import }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-import }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
