# yaml-language-server: $schema=../../../inventory.schema.json
netmask: 255.255.255.0
gateway: 10.20.0.1
# vlan: 1234                      # where ip is on a tagged VLAN
# interface: ens1                 # where ip is not on the port that boots
labels: {role: worker, site: fr1}   # your own, for --selector role=worker
