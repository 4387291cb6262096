# See "ServiceAccount" in docs/reference/rbac.md.
apiVersion: v1
kind: Namespace
metadata: { name: slipway-system }
---
apiVersion: v1
kind: ServiceAccount
metadata: { namespace: slipway-system, name: slipway }
---
apiVersion: v1
kind: Secret
metadata: { namespace: slipway-system, name: slipway-token, annotations: { kubernetes.io/service-account.name: slipway } }
type: kubernetes.io/service-account-token
