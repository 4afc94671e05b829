machine:
  registries:
    mirrors:
      docker.io:
        endpoints: [https://mirror.example.com]
