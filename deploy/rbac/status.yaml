# See "Status" in docs/reference/rbac.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: slipway-status }
rules:
  - { apiGroups: [''], resources: [nodes, persistentvolumes, persistentvolumeclaims], verbs: [list] }
  - { apiGroups: [kustomize.toolkit.fluxcd.io], resources: [kustomizations], verbs: [get, list] }
  - { apiGroups: [source.toolkit.fluxcd.io], resources: [gitrepositories], verbs: [get] }
  - { apiGroups: [helm.toolkit.fluxcd.io], resources: [helmreleases], verbs: [list] }
  - { apiGroups: [argoproj.io], resources: [applications], verbs: [get, list] }
  - { apiGroups: [fleet.cattle.io], resources: [gitrepos], verbs: [get, list] }
  - { apiGroups: [isindir.github.com], resources: [sopssecrets], verbs: [list] } # optional: only with sops-secrets-operator
  - { apiGroups: [apps], resources: [deployments], verbs: [list] } # optional: only with sops-secrets-operator
  - { apiGroups: [velero.io], resources: [backups, podvolumebackups, datauploads, schedules, backupstoragelocations], verbs: [get, list] } # optional: for backup.volumes, with the pods of Watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: slipway-status }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-status }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { namespace: slipway-system, name: slipway-status }
rules:
  - { apiGroups: [''], resources: [configmaps], resourceNames: [slipway], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { namespace: slipway-system, name: slipway-status }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: slipway-status }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
