# Syncs the inventory from git. See docs/reference/deployment.md#provisionyaml for all settings.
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
    # Without verifyKeys, commits can reference only these secrets in the pod.
    allow:
      bmc.passwordEnv: [BMC_PASSWORD]
      # With SOPS_AGE_KEY, also let them name encrypted files:
      # sops: ["*"]
