# See docs/reference/rbac.md.
apiVersion: v1
kind: ConfigMap
metadata: { namespace: slipway-system, name: slipway }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { namespace: slipway-system, name: slipway-volumes }
rules:
  - { apiGroups: [''], resources: [configmaps], resourceNames: [slipway], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { namespace: slipway-system, name: slipway-volumes }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: slipway-volumes }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { namespace: kube-node-lease, name: slipway-volumes }
rules:
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { namespace: kube-node-lease, name: slipway-volumes }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: slipway-volumes }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: slipway-volumes }
rules:
  - { apiGroups: [''], resources: [pods], verbs: [list] } # a purge checks that no pod mounts the volume's directory
  - { apiGroups: [''], resources: [persistentvolumes], verbs: [get, patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: slipway-volumes }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-volumes }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
