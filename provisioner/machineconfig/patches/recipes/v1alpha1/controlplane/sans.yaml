cluster:
  apiServer:
    certSANs: [k8s.example.com]
