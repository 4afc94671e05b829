# This overlay runs two controllers for one site on two nodes, with their state in etcd. One is the
# leader and the other is the standby.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: provision
resources: [../../base, disruption.yaml]
configMapGenerator:
  - name: provision-config
    behavior: replace
    files: [provision.yaml]
patches:
  - path: deployment.yaml
  # The state is in etcd, so no local file has to outlive the pod.
  - patch: |
      $patch: delete
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: provision-state}
  - patch: |
      $patch: delete
      apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: provision-cache}
