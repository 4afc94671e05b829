# This base runs one controller with its state in a volume. docs/install.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: provision
labels:
  - pairs: {app.kubernetes.io/name: provision}
    includeSelectors: true
resources: [namespace.yaml, serviceaccount.yaml, volumes.yaml, deployment.yaml]
configMapGenerator:
  # The ConfigMap's name depends on its content, so a new configuration starts a new pod.
  - name: provision-config
    files: [provision.yaml]
images:
  - {name: talos-provision, newName: talos-provision, newTag: latest}
