# See "Watch" in docs/reference/rbac.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: slipway-watch }
rules:
  - { apiGroups: [''], resources: [pods], verbs: [get, list] }
  - { apiGroups: [''], resources: [events], verbs: [list] }
  - { apiGroups: [''], resources: [namespaces], verbs: [get] }
  - { apiGroups: [apps], resources: [deployments, statefulsets, daemonsets, replicasets], verbs: [get, list] }
  - { apiGroups: [isindir.github.com], resources: [sopssecrets], verbs: [get, list] }
  - { apiGroups: [kustomize.toolkit.fluxcd.io], resources: [kustomizations], verbs: [get, list] }
  - { apiGroups: [helm.toolkit.fluxcd.io], resources: [helmreleases], verbs: [get, list] }
  - { apiGroups: [source.toolkit.fluxcd.io], resources: [gitrepositories, ocirepositories], verbs: [get, list] }
  - { apiGroups: [argoproj.io], resources: [applications], verbs: [get, list] }
  - { apiGroups: [fleet.cattle.io], resources: [gitrepos, bundledeployments], verbs: [get, list] }
  - { apiGroups: [source.toolkit.fluxcd.io], resources: [helmcharts, helmrepositories], verbs: [get, list] } # optional: why a chart is missing
  - { apiGroups: ['', batch, storage.k8s.io], resources: [services, persistentvolumeclaims, jobs, storageclasses], verbs: [get] } # optional: rollouts
  - { apiGroups: [gateway.networking.k8s.io, cert-manager.io], resources: [httproutes, gateways, certificates], verbs: [get] } # optional: rollouts
  - { apiGroups: [''], resources: [services], verbs: [list] } # optional: URLs
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list] } # optional: URLs
  - { apiGroups: [gateway.networking.k8s.io], resources: [httproutes, gateways], verbs: [list] } # optional: URLs
  - { apiGroups: [metrics.k8s.io], resources: [nodes], verbs: [list] } # optional: usage
  - { apiGroups: ['', cert-manager.io], resources: [namespaces, issuers, clusterissuers], verbs: [list] } # optional: warnings in pull requests
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: slipway-watch }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: slipway-watch }
subjects: [{ kind: ServiceAccount, namespace: slipway-system, name: slipway }]
