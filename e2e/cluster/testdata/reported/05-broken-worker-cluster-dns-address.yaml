# Source: https://github.com/siderolabs/talos/issues/10998
# Effect: New pods get a name server address that is not the one of the kube-dns Service, so their lookups fail.
apiVersion: v1alpha1
kind: KubeletConfig
clusterDNS:
  - 10.43.0.10
