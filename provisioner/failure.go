package provisioner

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/internal/preflight"
)

// Cause is the class of a failure, for programs that read it. The values never change.
type Cause string

// The causes. Their comments are the text of docs/reference/events.md.
const (
	CauseIdentity          Cause = "identity"                      // the BMC reports another machine than the node's file or its Talos, or one that two nodes claim. The error names the values; `ip` or `bmc.address` can be wrong too
	CauseConfigured        Cause = "already configured"            // a Talos with a machine config answers at the node's address, or the node is silent and got its config before: switch it on. After a boot from the network, this cause means that the disk contains an installation
	CauseArguments         Cause = "kernel arguments"              // the inventory's values make no valid command line; `provision inventory validate` says why
	CauseNoBMC             Cause = "no BMC"                        // the node has no `bmc.address`, and a daemon began the run by itself, or the node boots a signed image or a virtual medium
	CauseNotSwitchedOn     Cause = "not switched on"               // the node has no BMC, and its machine did not ask for its script while the run waited
	CauseBMCUnreachable    Cause = "BMC unreachable"               // there is no TCP, TLS, Redfish or IPMI at the address; `provision doctor` says which. A firewall or `bmc.caFile` can be the reason, and old BMCs need `bmc.legacyTLS`
	CauseBMCAuth           Cause = "BMC authentication"            // the BMC refused the user name or password
	CauseBMCNoPassword     Cause = "no BMC password"               // the variable is not set, or the file or program gives no password
	CauseBMCNewPassword    Cause = "BMC password must be changed"  // the BMC accepts the password, but allows nothing until you change it, as new BMCs do
	CauseBMCRights         Cause = "BMC rights"                    // the password is right, but the account may not do this
	CauseBMC               Cause = "BMC"                           // the BMC answered with an error
	CauseBMCLicence        Cause = "BMC licence"                   // the BMC needs a licence for Redfish, as Supermicro X10 and X11 boards do
	CauseCannotBoot        Cause = "cannot boot"                   // the BMC shows a BIOS setting, a boot mode or a Secure Boot state with which the boot cannot work, or it has no boot override
	CauseOverrideNotKept   Cause = "override not kept"             // the one-time boot was set, but reading it back showed another value. Some BMCs need a licence for it
	CausePower             Cause = "power"                         // the machine did not reach the power state in time. Some machines ignore the power button
	CauseNoDHCP            Cause = "no DHCP seen"                  // no DHCP request of this machine arrived after its power-on. Its screen shows PXE-E51 or PXE-E61. A machine in another subnet needs a relay
	CauseNoAddress         Cause = "no address left"               // the machine asked for an address, and the DHCP server had none. The message names the range or the reserved address
	CauseNoScript          Cause = "iPXE never asked"              // the firmware got an address, but no request for a boot script came. The reason is another DHCP server (PXE-E53, E16, E99), blocked TFTP (E18, E32), Secure Boot, or a link that was lost when iPXE started
	CauseImageNotFinished  Cause = "image never finished"          // the download of kernel or initramfs began, but did not end. The machine may have too little memory
	CauseKernelNeverCameUp Cause = "kernel never came up"          // kernel and initramfs were sent, but the Talos API never answered at the node's address. The netmask or the route from this host can be wrong, or the schematic lacks the firmware of the network card
	CauseWrongMachine      Cause = "wrong machine"                 // the Talos API at the node's address belongs to another machine
	CauseOtherAddress      Cause = "other address"                 // Talos is up at the address that DHCP gave the node, and not at its `ip`. Talos ignores all `ip=` arguments if it cannot read one of them
	CauseMedium            Cause = "medium never came up"          // the machine booted a medium (virtual media or UKI), but Talos did not come up
	CauseSignedUnasked     Cause = "signed image never asked for"  // a `secureBoot` node was powered on, but its firmware never asked for the signed image. It needs UEFI HTTP boot with IPv4, and the BMC may need `bmc.boot: pxe` or `virtual-media`
	CauseSignedNeverCameUp Cause = "signed image never came up"    // the signed image was downloaded, but the Talos API never answered
	CauseMachineConfig     Cause = "machine config"                // the goal needs a config and there is none, it cannot be read, or the node refuses it. The message has file and line, or the node's own words. Nothing was written, and the node waits in maintenance
	CauseInstallDisk       Cause = "install disk"                  // the install disk matches no disk of the node, or several, or another disk contains an older Talos. Nothing was written, and the node waits in maintenance
	CauseTalos             Cause = "Talos API"                     // the node is in maintenance, and a call to it failed
	CauseOverrideKept      Cause = "override kept"                 // the BMC still shows the network boot, although the node has booted and the override was removed. Nothing was written
	CauseMaintenanceAgain  Cause = "maintenance again"             // the node accepted its machine config, and came back in maintenance mode without it
	CauseNetworkAgain      Cause = "booted from the network again" // after the installation, the firmware chose the network, and the disk never answered
	CauseWrongPKI          Cause = "wrong certificates"            // the talosconfig is missing, expired or another cluster's, so the node refuses it; or the node's certificate does not contain its address, which the message says
	CauseNotInstalled      Cause = "install never finished"        // the node accepted its machine config, but never ran from its disk. The message has the last words of Talos, and when they came
	CauseInstalledDiffers  Cause = "installed differently"         // the node runs, but with another version, schematic, hostname or disk than in the inventory
	CauseEtcd              Cause = "etcd"                          // the control plane was not touched, because etcd needs it: it is the only one, or another one is away or behind. `--accept-data-loss` continues without this check
	CauseBootstrap         Cause = "bootstrap"                     // etcd was not bootstrapped, because a control plane of the inventory did not answer, or its etcd waits for something, such as its time server; or a bootstrap step has failed
	CauseNotReady          Cause = "never ready"                   // the node is installed, but Talos or Kubernetes does not report it as ready
	CauseBudget            Cause = "budget"                        // the node was power cycled as often as a run may
	CauseHeld              Cause = "held by a person"              // somebody has put the node on hold; `provision hold` shows who and why
	CauseTooManyFailures   Cause = "too many failures"             // the run reached `--max-failures` before this node was powered on. It was not touched
	CauseInUse             Cause = "may be in use"                 // the machine is on, silent and unknown. Either the run is automatic, or the machine that was tried first did not come up in maintenance. It was not touched
	CauseVolumes           Cause = "volumes"                       // a wipe would destroy a volume of yours, or a new installation would take over an old system volume. For the latter, name the node with `--reinstall`
	CauseInstaller         Cause = "installer image"               // the node was to be reinstalled, and cannot pull its installer
	CauseGuard             Cause = "cluster guard"                 // a working node was not reinstalled, because of a maintenance window, the cluster's health, a check, a hook, its drain or `maxUnavailable`
	CauseInternal          Cause = "internal"                      // the program has a bug
)

// hints has what a person can do next, for each cause.
var hints = map[Cause]string{
	CauseIdentity:          "correct the serials in the inventory or the cabling, then run `provision plan` again",
	CauseConfigured:        "to wipe and install it anew, name it with --reinstall",
	CauseArguments:         "correct kernelArgs, ip, netmask, gateway, interface and vlan of the node in the inventory",
	CauseNoBMC:             "give the node a bmc.address in the inventory",
	CauseNotSwitchedOn:     "run again, switch the machine on, and choose the network in its boot menu; if it did boot from there, `provision status --unknown` shows the values that it reported",
	CauseBMCUnreachable:    "check bmc.address, the network to the BMC, and that the BMC has power",
	CauseBMCAuth:           "check bmc.username and the password in bmc.passwordEnv or bmc.passwordFile; only one attempt was made, so that the account is not locked",
	CauseBMCNoPassword:     "no BMC was asked; a daemon needs the variable in its own environment",
	CauseBMCNewPassword:    "give the account another password on the BMC's own page, and then correct the variable or file of bmc.passwordEnv or bmc.passwordFile",
	CauseBMCRights:         "give the account the rights to read, to configure boot and to control power, on the BMC's own page; its password is fine",
	CauseBMC:               "look at the BMC's own log; a BMC reset often helps",
	CauseBMCLicence:        "install the licence on the BMC, or use IPMI, which needs none; its password is fine",
	CauseCannotBoot:        "correct the setting in the BIOS set-up, and run again; its power was not touched",
	CauseOverrideNotKept:   "no power cycle followed; check the boot mode (UEFI or legacy) in the BIOS set-up, bmc.bootMode, and the BMC's firmware version",
	CausePower:             "look at the BMC's power state and its event log",
	CauseNoDHCP:            "check that a port of the node is in the provisioning network, untagged, with portfast, that its BIOS has network boot enabled for this port, and that this host's firewall lets UDP port 67 in",
	CauseNoAddress:         "widen the range in dhcp.subnets or shorten its lease, or give the node an ip and its mac in the inventory; the machine did ask, its cable is fine",
	CauseNoScript:          "the firmware got an address and never asked for its script: check that each firewall on the way lets TFTP (UDP port 69) and HTTP through, and look for another DHCP server in this network",
	CauseImageNotFinished:  "look at the server's console and at the network's error counters; the download was begun and never completed",
	CauseKernelNeverCameUp: "look at the server's console; check ip, vlan, interface and gateway of the node: the kernel was loaded and its Talos API never answered",
	CauseWrongMachine:      "if another machine uses the node's address, correct ip in the inventory or take that machine off the network; if only the version differs, check talosVersion and the image",
	CauseOtherAddress:      "it ignored ip= and vlan= of its kernel arguments: interface must be one that the machine has, and kernelArgs must not contain an ip= that Talos cannot read; `provision inventory validate` and the server's console tell more",
	CauseMedium:            "look at the server's console; a virtual medium does not contain kernelArgs, so the address must come from the schematic's extraKernelArgs or from DHCP",
	CauseSignedUnasked:     "the firmware got an address and never asked for its signed image: switch UEFI HTTP boot on in its BIOS set-up, and PXE off; with Secure Boot on it refuses iPXE",
	CauseSignedNeverCameUp: "look at the server's console: a security violation there means that the keys of the image are not enrolled; the address must come from DHCP, or from the schematic",
	CauseMachineConfig:     "correct the machine config or its patches; `talosctl validate --mode metal --config FILE` tells more",
	CauseInstallDisk:       "correct installDisk in the inventory, or the disk in the machine config; `provision describe NODE` shows the disks",
	CauseTalos:             "look at the server's console, and at the network between here and the node; then run again",
	CauseOverrideKept:      "clear it by `provision bmc boot clear`; if the BMC shows it again, look at the boot options in its own pages and at its firmware version",
	CauseMaintenanceAgain:  "look at the server's console: the install image may be out of the node's reach, or the disk may refuse writes",
	CauseNetworkAgain:      "put the disk first in the BIOS boot order, or give the node a localBoot that its firmware understands",
	CauseWrongPKI:          "the talosconfig must have the same secrets as the machine config; if a Talos of another cluster is on the disk, name the node with --reinstall",
	CauseNotInstalled:      "look at the server's console: mostly the node cannot pull its install image (machine.install.image, DNS, gateway, registry), or its firmware does not boot the disk; run again to go on waiting, or name it with --reinstall to begin anew",
	CauseInstalledDiffers:  "make machine.install.image agree with talosVersion and schematicID of the inventory, then name the node with --reinstall",
	CauseEtcd:              "look at the cluster's etcd: `talosctl etcd status` on each control plane; then run again",
	CauseBootstrap:         "etcd is bootstrapped once every control plane of the inventory answers and its etcd waits for that: correct what is named above, then run again",
	CauseNotReady:          "`talosctl health` and the kubelet's log of the node tell more; run again to continue waiting; this does not install the node again",
	CauseHeld:              "release it with `provision release NODE --cluster NAME`",
	CauseTooManyFailures:   "repair the nodes that failed, or raise --max-failures, and run again: the others were not touched",
	CauseBudget:            "find out why it keeps failing before raising budgets.attempts",
	CauseInUse:             "see what the machines run: name those that are in use with --exclude, or mend the network to them; if none is in use, --all-at-once installs all without a trial",
	CauseVolumes:           "save the data of the volumes, and name them with --wipe-volumes",
	CauseInstaller:         "correct talosVersion, the schematic or the installer image of the machine config, or the node's way to the registry; the node keeps running",
	CauseGuard:             "correct what is named above, and name the node with --reinstall again; it keeps running",
	CauseInternal:          "this is a bug: please report it with the log",
}

// Failure says why a node was given up.
type Failure struct {
	Cause Cause
	Err   error
	// Hint is what a person can do next. If it is empty, the usual hint of the cause is used.
	Hint string
	// Hold means that the node was left alone because touching it would not be safe (I1, I2).
	Hold bool
}

// Error implements error.
func (f *Failure) Error() string { return fmt.Sprintf("%s: %v", f.Cause, f.Err) }

// Unwrap returns the error behind the failure.
func (f *Failure) Unwrap() error { return f.Err }

// Advice returns what a person can do next. A BMC's error knows more about that than its cause does.
func (f *Failure) Advice() string { return cmp.Or(f.Hint, f.bmcHint(), hints[f.Cause]) }

// reason returns the error without a remedy, because Advice has that.
func (f *Failure) reason() string {
	if hint := f.bmcHint(); hint != "" {
		return strings.Replace(f.Err.Error(), "; "+hint, "", 1)
	}
	return f.Err.Error()
}

func (f *Failure) bmcHint() string {
	if told, is := errors.AsType[*bmc.Error](f.Err); is {
		return told.Hint
	}
	return ""
}

// failed returns a failure that puts the node into Failed.
func failed(cause Cause, format string, args ...any) *Failure {
	return &Failure{Cause: cause, Err: fmt.Errorf(format, args...)}
}

// held returns a failure that puts the node into Held.
func held(cause Cause, format string, args ...any) *Failure {
	return &Failure{Cause: cause, Err: fmt.Errorf(format, args...), Hold: true}
}

// bmcCauses maps errors of the BMC to causes. The first match counts.
var bmcCauses = []struct {
	err   error
	cause Cause
}{
	{bmc.ErrNoAccount, CauseBMCNoPassword},
	{bmc.ErrPasswordChange, CauseBMCNewPassword},
	{bmc.ErrUnauthorized, CauseBMCAuth},
	{bmc.ErrForbidden, CauseBMCRights},
	{bmc.ErrLicence, CauseBMCLicence},
	{bmc.ErrUnreachable, CauseBMCUnreachable},
	{bmc.ErrOverrideNotKept, CauseOverrideNotKept},
	{bmc.ErrPowerTimeout, CausePower},
}

// classify returns the Failure for any error of a handler.
func classify(err error) *Failure {
	var f *Failure
	if errors.As(err, &f) {
		return f
	}
	if refusal, refused := errors.AsType[preflight.Refusal](err); refused {
		return failureOf(refusal)
	}
	for _, c := range bmcCauses {
		if errors.Is(err, c.err) {
			return &Failure{Cause: c.cause, Err: err}
		}
	}
	return &Failure{Cause: CauseBMC, Err: err}
}
