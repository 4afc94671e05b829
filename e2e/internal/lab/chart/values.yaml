image: registry.k8s.io/pause:3.10.1 # the lab's registry adds a shell to it
subnet: 10.244.0.0/24
