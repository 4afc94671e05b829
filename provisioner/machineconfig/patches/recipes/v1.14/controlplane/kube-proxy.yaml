# Talos installs no kube-proxy, so the CNI must replace it.
apiVersion: v1alpha1
kind: KubeProxyConfig
enabled: false
