# The lab has no Services, and so no use for CoreDNS.
cluster:
  coreDNS:
    disabled: true
