# yaml-language-server: $schema=../../../inventory.schema.json
talosVersion: v1.14.1             # here, so that a commit upgrades no other cluster
netmask: 255.255.255.0
gateway: 10.20.0.1
# vlan: 1234                      # if ip is on a tagged VLAN
# interface: ens1                 # if ip is not on the boot NIC
labels: {role: worker, site: fr1}   # custom labels, for --selector role=worker
