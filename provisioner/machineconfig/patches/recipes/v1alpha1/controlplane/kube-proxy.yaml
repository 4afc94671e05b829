# Talos installs no kube-proxy, so the CNI must replace it.
cluster:
  proxy:
    disabled: true
