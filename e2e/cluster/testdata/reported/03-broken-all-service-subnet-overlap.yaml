# Source: https://github.com/siderolabs/talos/issues/8882
# Effect: The service subnet now contains the node addresses, so Talos no longer uses them for etcd and the kubelet, which cannot start after a restart.
apiVersion: v1alpha1
kind: KubeNetworkConfig
dnsDomain: cluster.local
podSubnets:
  - 10.244.0.0/16
serviceSubnets:
  - 10.32.0.0/12
