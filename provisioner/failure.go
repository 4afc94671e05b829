package provisioner

import (
	"errors"
	"fmt"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/internal/preflight"
)

// Cause is the class of a failure, for programs that read it. The values never change.
type Cause string

// The causes.
const (
	CauseIdentity          Cause = "identity"
	CauseConfigured        Cause = "already configured"
	CauseArguments         Cause = "kernel arguments"
	CauseNoBMC             Cause = "no BMC"
	CauseBMCUnreachable    Cause = "BMC unreachable"
	CauseBMCAuth           Cause = "BMC authentication"
	CauseBMCNoPassword     Cause = "no BMC password"
	CauseBMCNewPassword    Cause = "BMC password must be changed"
	CauseBMCRights         Cause = "BMC rights"
	CauseBMC               Cause = "BMC"
	CauseOverrideNotKept   Cause = "override not kept"
	CausePower             Cause = "power"
	CauseNoDHCP            Cause = "no DHCP seen"
	CauseNoAddress         Cause = "no address left"
	CauseNoScript          Cause = "iPXE never asked"
	CauseImageNotFinished  Cause = "image never finished"
	CauseKernelNeverCameUp Cause = "kernel never came up"
	CauseWrongMachine      Cause = "wrong machine"
	CauseOtherAddress      Cause = "other address"
	CauseMedium            Cause = "medium never came up"
	CauseSignedUnasked     Cause = "signed image never asked for"
	CauseSignedNeverCameUp Cause = "signed image never came up"
	CauseMachineConfig     Cause = "machine config"
	CauseInstallDisk       Cause = "install disk"
	CauseTalos             Cause = "Talos API"
	CauseOverrideKept      Cause = "override kept"
	CauseMaintenanceAgain  Cause = "maintenance again"
	CauseNetworkAgain      Cause = "booted from the network again"
	CauseWrongPKI          Cause = "wrong certificates"
	CauseNotInstalled      Cause = "install never finished"
	CauseInstalledDiffers  Cause = "installed differently"
	CauseEtcd              Cause = "etcd"
	CauseBootstrap         Cause = "bootstrap"
	CauseNotReady          Cause = "never ready"
	CauseBudget            Cause = "budget"
	CauseHeld              Cause = "held by a person"
	CauseTooManyFailures   Cause = "too many failures"
	CauseInUse             Cause = "may be in use"
	CauseVolumes           Cause = "volumes"
	CauseInstaller         Cause = "installer image"
	CauseInternal          Cause = "internal"
)

// hints has what a person can do next, for each cause.
var hints = map[Cause]string{
	CauseIdentity:          "correct the serials in the inventory or the cabling, then run `provision plan` again",
	CauseConfigured:        "to wipe and install it anew, name it with --reinstall",
	CauseArguments:         "correct kernelArgs, ip, netmask, gateway, interface and vlan of the node in the inventory",
	CauseNoBMC:             "give the node a bmc.address in the inventory",
	CauseBMCUnreachable:    "check the BMC's address, its network and its power; `curl -k https://ADDRESS/redfish/v1/` should answer",
	CauseBMCAuth:           "check bmc.username and the password in bmc.passwordEnv or bmc.passwordFile; only one attempt was made, so that the account is not locked",
	CauseBMCNoPassword:     "no BMC was asked; a daemon needs the variable in its own environment",
	CauseBMCNewPassword:    "give the account another password on the BMC's own page, and then correct the variable or file of bmc.passwordEnv or bmc.passwordFile",
	CauseBMCRights:         "give the account the rights to read, to configure boot and to control power, on the BMC's own page; its password is fine",
	CauseBMC:               "look at the BMC's own log; a BMC reset often helps",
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

// Advice returns what a person can do next.
func (f *Failure) Advice() string {
	if f.Hint != "" {
		return f.Hint
	}
	return hints[f.Cause]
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
