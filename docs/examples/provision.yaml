# Every key has a default. Flags override environment variables (PROVISION_*),
# which override this file.
inventory: nodes
state: /var/lib/provision           # directory for node states, events, DHCP leases

network:
  interface: eth1                   # the NIC on the provisioning network
  # address: 192.168.42.10          # required if that NIC has multiple addresses

dhcp:
  mode: server                      # server, proxy (if another DHCP server assigns the addresses) or off
  unknown: boot                     # for machines not in the inventory: boot (iPXE, then local disk), lease or silent
  subnets:
  - cidr: 192.168.42.0/24
    range: 192.168.42.100-192.168.42.200
    gateway: 192.168.42.1
    dns: [1.1.1.1, 8.8.8.8]
    lease: 1h

tftp: {listen: ":69"}
http: {listen: ":8080", maxTransfers: 256}
# ipxeDir: /usr/lib/ipxe            # not needed after `provision assets ipxe`

assets:
  factory: https://factory.talos.dev
  cache: /var/cache/provision

power: {parallel: 8, window: 10s, jitter: 2s}
budgets: {attempts: 3, minRebootInterval: 5m, bootTimeout: 15m}
