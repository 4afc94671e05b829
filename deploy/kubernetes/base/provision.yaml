# docs/configuration.md has every key. The inventory comes from git.
network: {interface: eth1}
dhcp:
  subnets:
  - cidr: 192.168.42.0/24
    range: 192.168.42.100-192.168.42.200
    gateway: 192.168.42.1
serve:
  git:
    url: https://git.example.com/infra/inventory.git
    branch: main
    path: nodes
    tokenFile: /run/secrets/git/token
    # Without verifyKeys, commits may name only these secrets of the pod.
    allow:
      bmc.passwordEnv: [BMC_PASSWORD]
