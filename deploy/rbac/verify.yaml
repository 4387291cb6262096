# See "Verify" in docs/reference/rbac.md.
apiVersion: v1
kind: Namespace
metadata: { name: slipway-verify, labels: { pod-security.kubernetes.io/enforce: baseline } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { namespace: slipway-verify, name: slipway-verify }
rules:
  - { apiGroups: [''], resources: [namespaces], verbs: [get] }
  - { apiGroups: [''], resources: [pods], verbs: [get, list, create, patch, delete] }
  - { apiGroups: [''], resources: [services, persistentvolumeclaims], verbs: [list, create, patch, delete] }
  - { apiGroups: [apps], resources: [daemonsets], verbs: [list, create, patch, delete] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { namespace: slipway-verify, name: slipway-verify }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: slipway-verify }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: slipway-verify }
rules:
  - { apiGroups: [''], resources: [nodes], verbs: [list] }
  - { apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: slipway-verify }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-verify }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
