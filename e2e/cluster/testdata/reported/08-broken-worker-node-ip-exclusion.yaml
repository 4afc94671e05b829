# Source: https://github.com/siderolabs/talos/issues/7487
# Effect: The filter leaves no address for the node IP, so the kubelet has none to start with after a restart.
apiVersion: v1alpha1
kind: KubeNodeConfig
nodeIP:
  validSubnets:
    - "!10.0.0.0/8"
