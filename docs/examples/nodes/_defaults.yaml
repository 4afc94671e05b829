# yaml-language-server: $schema=../../inventory.schema.json
# Defaults for all nodes. Cluster defaults and node files override them.
schematicID: 376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba
kernelArgs: >-
  talos.platform=metal console=tty0 console=ttyS0,115200 init_on_alloc=1 slab_nomerge pti=on consoleblank=0
  nvme_core.io_timeout=4294967295 printk.devkmsg=on selinux=1 module.sig_enforce=1 proc_mem.force_override=never
dns0: 1.1.1.1
dns1: 8.8.8.8
# ntp: 10.20.0.1                    # NTP server IP address
install: false
bmc:
  username: provisioner
  passwordEnv: BMC_PASSWORD
