# Every node has a bridge CNI already. With "none", nobody would wait for Ready.
cluster:
  network:
    cni:
      name: custom
      urls: [http://10.40.0.1:5000/cni.yaml]
