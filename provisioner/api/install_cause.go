package api

// Cause is the class of a failure, for programs that read it. The values never change.
type Cause string

// The causes. Their comments are the text of docs/reference/events.md.
const (
	CauseIdentity          Cause = "identity"                      // the BMC reports a different machine than the node's file or its Talos, or one that two nodes claim. The error names the values; `ip` or `bmc.address` can be wrong too
	CauseConfigured        Cause = "already configured"            // a Talos with a machine config responds at the node's address, or the node is unreachable and was configured earlier: power it on. After a boot from the network, this cause means that the disk contains an installation
	CauseArguments         Cause = "kernel arguments"              // the inventory's values do not form a valid command line; `provision inventory validate` says why
	CauseNoBMC             Cause = "no BMC"                        // the node has no `bmc.address`, and a daemon started the job automatically, or the node boots a signed image or virtual media
	CauseNotSwitchedOn     Cause = "not switched on"               // the node has no BMC, and its machine did not request its script while the job waited
	CausePowerDriver       Cause = "power driver"                  // a command of the node's power driver failed, timed out or had no effect
	CauseBMCUnreachable    Cause = "BMC unreachable"               // there is no TCP, TLS, Redfish or IPMI at the address; `provision doctor` says which. A firewall or `bmc.caFile` can be the reason, and old BMCs need `bmc.legacyTLS`
	CauseBMCKey            Cause = "BMC key"                       // the BMC has another key than `bmc.fingerprint`, and got no password
	CauseBMCAuth           Cause = "BMC authentication"            // the BMC rejected the credentials
	CauseBMCNoPassword     Cause = "no BMC password"               // the variable is not set, or the file or program returns no password
	CauseBMCNewPassword    Cause = "BMC password must be changed"  // the BMC accepts the password, but allows nothing until you change it, as new BMCs do
	CauseBMCRights         Cause = "BMC rights"                    // the password is right, but the user lacks the required privilege
	CauseBMC               Cause = "BMC"                           // the BMC returned an error
	CauseBMCLicence        Cause = "BMC licence"                   // the BMC needs a license for Redfish, as Supermicro X10 and X11 boards do
	CauseCannotBoot        Cause = "cannot boot"                   // the BMC reports a BIOS setting, a boot mode or a Secure Boot state with which the boot cannot work, or it has no boot override
	CauseOverrideNotKept   Cause = "override not kept"             // the one-time boot was set, but reading it back showed another value. Some BMCs need a license for it
	CausePower             Cause = "power"                         // the machine did not reach the power state before the timeout. Some machines ignore the power button. Or a firmware update has not ended, so its power was not cut
	CauseNoDHCP            Cause = "no DHCP seen"                  // no DHCP request of this machine arrived after its power-on. Its screen shows PXE-E51 or PXE-E61. A machine in another subnet needs a relay
	CauseNoAddress         Cause = "no address left"               // the machine requested an address, and the DHCP server had none. The message names the range or the reserved address
	CauseNoScript          Cause = "iPXE never asked"              // the machine sent DHCP requests, but none for a boot script. The message has its last packet. The reason is another DHCP server (PXE-E53, E16, E99), blocked TFTP (E18, E32), Secure Boot, or a link that was lost when iPXE started
	CauseImageNotFinished  Cause = "image never finished"          // the download of kernel or initramfs started, but did not finish. The machine may have too little memory
	CauseKernelNeverCameUp Cause = "kernel never came up"          // kernel and initramfs were sent, but the Talos API never responded at the node's address. The netmask or the route from this host can be wrong, or the schematic is missing the NIC firmware
	CauseWrongMachine      Cause = "wrong machine"                 // the Talos API at the node's address belongs to another machine
	CauseOtherAddress      Cause = "other address"                 // Talos is up at the address that DHCP gave the node, and not at its `ip`. Talos ignores all `ip=` arguments if it cannot read one of them
	CauseMedium            Cause = "medium never came up"          // the machine booted a medium (virtual media or UKI), but Talos did not come up
	CauseSignedUnasked     Cause = "signed image never asked for"  // a `secureBoot` node was powered on, but its firmware never requested the signed image. It needs UEFI HTTP boot with IPv4, and the BMC may need `bmc.boot: pxe` or `virtual-media`
	CauseSignedNeverCameUp Cause = "signed image never came up"    // the signed image was downloaded, but the Talos API never responded
	CauseMachineConfig     Cause = "machine config"                // the goal needs a config and there is none, it cannot be read, or the node refuses it. The message has file and line, or the node's own error. Nothing was written, and the node waits in maintenance mode
	CauseInstallDisk       Cause = "install disk"                  // the install disk matches no disk of the node, or several, or an active array or volume holds it, or another disk contains an older Talos. Nothing was written, and the node waits in maintenance mode
	CauseTalos             Cause = "Talos API"                     // the node is in maintenance mode, and a call to it failed
	CauseOverrideKept      Cause = "override kept"                 // the BMC still shows the network boot, although the node has booted and the override was removed. Nothing was written
	CauseMaintenanceAgain  Cause = "maintenance again"             // the node accepted its machine config, and came back in maintenance mode without it
	CauseNetworkAgain      Cause = "booted from the network again" // after the installation, the firmware chose the network, and the disk never responded
	CauseWrongPKI          Cause = "wrong certificates"            // the talosconfig is missing, expired or another cluster's, so the node refuses it; or the node's certificate does not contain its address, which the message says
	CauseNotInstalled      Cause = "install never finished"        // the node accepted its machine config, but never ran from its disk. The message has the last status from Talos and its time
	CauseInstalledDiffers  Cause = "installed differently"         // the node runs, but with another version, schematic, hostname or disk than in the inventory
	CauseEtcd              Cause = "etcd"                          // the control plane was not touched, because etcd needs it: it is the only one, or another one is down or lagging. `--accept-data-loss` continues without this check
	CauseStaleEtcd         Cause = "stale etcd data"               // the control plane missed an etcd restore, and could cause split brain. Keep it off, and name it with `--reinstall`
	CauseBootstrap         Cause = "bootstrap"                     // etcd was not bootstrapped, because the cluster has had one, because a control plane of the inventory did not respond, or its etcd is waiting for something, such as its NTP server; or a bootstrap step has failed
	CauseNotReady          Cause = "never ready"                   // the node is installed, but Talos or Kubernetes does not report it as ready
	CauseBudget            Cause = "budget"                        // the node reached the job's power cycle limit
	CauseHeld              Cause = "held by a person"              // someone has put the node on hold; `provision hold` shows who and why
	CauseTooManyFailures   Cause = "too many failures"             // the job reached `--max-failures` before this node was powered on. It was not touched
	CauseInUse             Cause = "may be in use"                 // the machine is on, unreachable and unknown. Either the job is automatic, or the canary did not come up in maintenance mode. It was not touched
	CauseVolumes           Cause = "volumes"                       // a wipe would destroy data that `--wipe-volumes` does not name, or a new installation would reuse an old system volume. For the latter, name the node with `--reinstall`
	CauseInstaller         Cause = "installer image"               // the node was to be reinstalled, and cannot pull its installer
	CauseWorkloads         Cause = "workload not ready"            // the node is reinstalled and Ready, but a workload that had a Ready pod there has fewer than before
	CauseGuard             Cause = "cluster guard"                 // a node in service was not reinstalled, because of a maintenance window, the cluster's health, a check, a hook, its drain or `maxUnavailable`
	CauseBusy              Cause = "busy"                          // another job is working on the cluster. Only a plan has this cause, because no job starts
	CauseInternal          Cause = "internal"                      // provision has a bug
)

// CauseHints has what a person can do next, for each cause.
var CauseHints = map[Cause]string{
	CauseIdentity:          "fix the serials in the inventory or the cabling, then run `provision plan` again",
	CauseConfigured:        "if it is a member of this cluster, it needs nothing; only to wipe and reinstall it, pass it to --reinstall",
	CauseStaleEtcd:         "keep it off, and pass it to --reinstall",
	CauseArguments:         "fix kernelArgs, ip, netmask, gateway, interface and vlan of the node in the inventory",
	CauseNoBMC:             "give the node a bmc.address in the inventory",
	CauseNotSwitchedOn:     "retry, power the machine on, and select network boot in its boot menu; if it did boot from the network, `provision status --unknown` shows the values that it reported",
	CausePowerDriver:       "check powerDrivers in provision.yaml and the device, then retry",
	CauseBMCUnreachable:    "check bmc.address, the network to the BMC, and that the BMC has power",
	CauseBMCKey:            "compare the fingerprint with the BMC web UI, and save it with `provision inventory discover --pin --write`",
	CauseBMCAuth:           "check bmc.username and the password in bmc.passwordEnv or bmc.passwordFile; only one attempt was made, so that the account is not locked",
	CauseBMCNoPassword:     "no BMC was contacted; a daemon needs the variable in its own environment",
	CauseBMCNewPassword:    "change the password in the BMC web UI, then update the variable or file in bmc.passwordEnv or bmc.passwordFile",
	CauseBMCRights:         "in the BMC web UI, grant the user privileges to read, configure boot and control power; its password is fine",
	CauseBMC:               "check the BMC log; a BMC reset often helps",
	CauseBMCLicence:        "install the license on the BMC, or use IPMI, which needs none; its password is fine",
	CauseCannotBoot:        "fix the setting in the BIOS setup and retry; its power was not touched",
	CauseOverrideNotKept:   "no power cycle followed; check the boot mode (UEFI or legacy) in the BIOS setup, bmc.bootMode, and the BMC firmware version",
	CausePower:             "check the BMC's power state and its event log",
	CauseNoDHCP:            BootPortHint + "; also check that this host's firewall allows inbound UDP port 67",
	CauseNoAddress:         "widen the range in dhcp.subnets or shorten its lease, or give the node an ip and its mac in the inventory; the machine did send a request, so its cable is fine",
	CauseNoScript:          "the firmware got an address and never requested its script: check that each firewall on the path allows TFTP (UDP port 69) and HTTP, and look for another DHCP server in this network",
	CauseImageNotFinished:  "check the server console and the network's error counters; the download started but never completed",
	CauseKernelNeverCameUp: "check the server console; check ip, vlan, interface and gateway of the node: the kernel was loaded and its Talos API never responded",
	CauseWrongMachine:      "if another machine uses the node's address, fix ip in the inventory or take that machine off the network; if only the version differs, check talosVersion and the image",
	CauseOtherAddress:      "it ignored ip= and vlan= of its kernel arguments: interface must be one that the machine has, and kernelArgs must not contain an ip= that Talos cannot read; `provision inventory validate` and the server console have details",
	CauseMedium:            "check the server console; virtual media does not contain kernelArgs, so the address must come from the schematic's extraKernelArgs or from DHCP",
	CauseSignedUnasked:     "the firmware got an address and never requested its signed image: enable UEFI HTTP boot and disable PXE in its BIOS setup; with Secure Boot enabled, it refuses iPXE",
	CauseSignedNeverCameUp: "check the server console: a security violation there means that the keys of the image are not enrolled; the address must come from DHCP, or from the schematic",
	CauseMachineConfig:     "fix the machine config or its patches; `talosctl validate --mode metal --config FILE` has details",
	CauseInstallDisk:       "fix installDisk in the inventory, or the disk in the machine config",
	CauseTalos:             "check the server console, and the network between here and the node; then retry",
	CauseOverrideKept:      "clear it with `provision bmc boot clear`; if it comes back, check the boot options in the BMC web UI and the BMC firmware version",
	CauseMaintenanceAgain:  "check the server console: the node may be unable to pull the installer image, or the disk may reject writes",
	CauseNetworkAgain:      "put the disk first in the BIOS boot order, or give the node a localBoot that its firmware understands",
	CauseWrongPKI:          "the talosconfig must have the same secrets as the machine config; if a Talos of another cluster is on the disk, pass the node to --reinstall",
	CauseNotInstalled:      "check the server console: usually the node cannot pull its installer image (machine.install.image, DNS, gateway, registry), or its firmware does not boot the disk; retry to keep waiting, or pass it to --reinstall to start over",
	CauseInstalledDiffers:  "make machine.install.image match talosVersion and schematicID in the inventory, then pass the node to --reinstall",
	CauseEtcd:              "check the cluster's etcd: `talosctl etcd status` on each control plane; then retry",
	CauseBootstrap:         "etcd is bootstrapped once every control plane of the inventory responds and its etcd is waiting for it: fix the problem above, then retry",
	CauseNotReady:          "check `provision cluster health` and the node's kubelet log; retry to keep waiting, which does not reinstall the node",
	CauseHeld:              "release it when the machine may be changed again",
	CauseTooManyFailures:   "repair the nodes that failed, or raise --max-failures, then retry: the others were not touched",
	CauseBudget:            "find out why it keeps failing before raising budgets.attempts",
	CauseInUse:             "check what the machines run: pass those in use to --exclude, or fix the network to them; if none is in use, --all-at-once installs all without a canary",
	CauseVolumes:           "back up the volumes, and pass them to --wipe-volumes",
	CauseInstaller:         "fix talosVersion, the schematic or the installer image of the machine config, or the node's route to the registry; the node keeps running",
	CauseBusy:              "wait for it to finish, or stop it with `provision stop`",
	CauseWorkloads:         "once the workload is fixed or accepted, reinstall the remaining nodes, but not this one again",
	CauseGuard:             "fix the problem above, and pass the node to --reinstall again; it keeps running",
	CauseInternal:          "this is a bug: please report it with the log",
}

// BootPortHint is the remedy for a machine that sends nothing on the provisioning network.
const BootPortHint = "check that a port of the node is in the provisioning network, untagged, with portfast, and that its BIOS has network boot enabled for this port"
