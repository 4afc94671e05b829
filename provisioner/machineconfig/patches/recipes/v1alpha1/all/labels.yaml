machine:
  nodeLabels:
    topology.kubernetes.io/zone: room-a
