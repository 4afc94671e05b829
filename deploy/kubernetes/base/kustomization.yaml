# This base runs one controller with its state in a volume. See docs/install.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: provision
labels:
  - pairs: {app.kubernetes.io/name: provision}
    includeSelectors: true
resources: [namespace.yaml, serviceaccount.yaml, volumes.yaml, deployment.yaml]
configMapGenerator:
  # The ConfigMap name includes a content hash, so a config change recreates the pod.
  - name: provision-config
    files: [provision.yaml]
images:
  - {name: talos-provision, newName: talos-provision, newTag: latest}
