# Talos installs no CNI. Nodes become Ready once you have installed one.
cluster:
  network:
    cni:
      name: none
