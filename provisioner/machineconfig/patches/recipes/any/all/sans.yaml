machine:
  certSANs: [talos.example.com]
