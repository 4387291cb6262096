# Two replicas on your PostgreSQL server. Create the Secret "slipway" first; see docs/how-to/run-the-app.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: slipway
resources: [namespace.yaml, app.yaml]
images:
  - name: slipway
    newName: registry.example/slipway
    newTag: 0.4.0
