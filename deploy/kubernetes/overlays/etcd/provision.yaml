# See docs/operations.md for running multiple controllers.
state: etcd+tls://etcd-1.example.com:2379,etcd-2.example.com:2379,etcd-3.example.com:2379
local: /var/lib/provision
etcd:
  caFile: /run/secrets/etcd/ca.crt
  certFile: /run/secrets/etcd/tls.crt
  keyFile: /run/secrets/etcd/tls.key
backup:
  # These pods have no lasting volume, so their etcd snapshots are lost with them. Name a bucket, and remove keep.
  # s3: {endpoint: https://s3.example.com, bucket: etcd-backups}
  keep: 2
site: main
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
