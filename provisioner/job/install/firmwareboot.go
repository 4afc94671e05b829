package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// A node is installed when its firmware has booted the installation (I28). Talos would start that by kexec, and never
// writes the boot order.

// noKexecArg makes Talos reboot through the firmware. The installer does not pass it on to the installed system.
const noKexecArg = "sysctl.kernel.kexec_load_disabled=1"

// withoutKexec adds noKexecArg to a command line, unless kexec is allowed.
func withoutKexec(args string, kexec bool) string {
	if kexec {
		return args
	}
	return args + " " + noKexecArg
}

// beginInstalling describes the installation that a node in maintenance is about to get.
func (cf *configuration) beginInstalling(ctx context.Context, disk talos.Disk, all []talos.Disk) *record.Installing {
	n := cf.node

	cmdline := n.env.opts.Prober.Probe(ctx, n.host()).Cmdline
	disabled := slices.Contains(strings.Fields(cmdline), noKexecArg)
	if cmdline == "" { // before Talos 1.11
		disabled = takesArguments(n.Node)
	}
	return &record.Installing{
		Disk: describeDisk(disk, all), OtherBootDisks: describeDisks(findOtherBootDisks(disk, all), all),
		MayKexec: !disabled && !disk.System && !n.env.opts.Kexec,
	}
}

func findOtherBootDisks(install talos.Disk, all []talos.Disk) (others []talos.Disk) {
	own := append([]string{install.DevPath}, install.Members...)
	for _, path := range diskinfo.OtherPaths(install, all) {
		own = append(own, path.DevPath)
	}
	for _, d := range all {
		isDrive := !d.Virtual && !d.CDROM && !d.ReadOnly
		if isDrive && !d.System && !slices.Contains(own, d.DevPath) && diskinfo.MayBoot(d) {
			others = append(others, d)
		}
	}
	return others
}

func describeDisks(disks, all []talos.Disk) string {
	names := make([]string, 0, len(disks))
	for _, d := range disks {
		names = append(names, describeDisk(d, all))
	}
	return strings.Join(names, " and ")
}

// warnOfBootDisks returns the warning, if any, about disks that the firmware may prefer to the install disk.
func warnOfBootDisks(install talos.Disk, all []talos.Disk) []string {
	others := findOtherBootDisks(install, all)
	if others == nil {
		return nil
	}
	return []string{fmt.Sprintf("its firmware may boot the system on %s: make sure that %s comes first in its boot order",
		describeDisks(others, all), describeDisk(install, all))}
}

// warnOfSurvivingBootDisks is warnOfBootDisks for a reinstallation, which wipes the old system disk.
func warnOfSurvivingBootDisks(m *observation.Machine) []string {
	target := slices.IndexFunc(m.Disks, func(d talos.Disk) bool { return d.DevPath == m.InstallDisk })
	if target < 0 {
		return nil
	}
	surviving := slices.DeleteFunc(slices.Clone(m.Disks), func(d talos.Disk) bool {
		return d.DevPath == m.SystemDisk && d.DevPath != m.InstallDisk
	})
	return warnOfBootDisks(m.Disks[target], surviving)
}

// describeBootDisks continues the reason why a node has not come up from its disk.
func describeBootDisks(i *record.Installing) string {
	if i == nil || i.OtherBootDisks == "" {
		return ""
	}
	return "; its firmware may have booted the system on " + i.OtherBootDisks
}

// adviseBootOrder is the remedy for a node that has not come up from its disk.
func adviseBootOrder(n *node) string {
	disk := cmp.Or(cmp.Or(n.installing, &record.Installing{}).Disk, "the install disk")
	look := fmt.Sprintf("see what it has booted with %s", advice.Console.Of(n.Cluster, n.Name).Inline())
	restart := fmt.Sprintf("run %s", advice.PowerCycle.Of(n.Cluster, n.Name).Inline())
	if n.manual {
		look = "see on its screen what it has booted"
	}
	if n.manual || n.BMC.NeverOff {
		restart = "restart it"
	}
	return fmt.Sprintf("%s; if that is not Talos, put %s first in the firmware's boot order, %s, and continue with %s", look, disk, restart, advice.Install.Of(n.Cluster).Inline())
}

// describeBoot returns the boot of a node that runs its new installation, or is about to. i may be nil.
func describeBoot(n inventory.Node, i *record.Installing, running talos.Running) record.LastBoot {
	boot := machines.DescribeBoot(running, n.Schematic)
	if i == nil {
		return boot
	}

	wasRebooted := i.RebootedFrom != "" && boot.ID != "" && boot.ID != i.RebootedFrom
	boot.ByFirmware = wasRebooted || !i.MayKexec

	return boot
}

// needsReboot reports whether a node has yet to show that its installation boots. A config without an installer image makes
// Talos go on without a reboot (shouldReboot in runtime/unattended_install.go).
func (env *environment) needsReboot(boot record.LastBoot, i *record.Installing, running talos.Running) bool {
	switch {
	case i == nil, running.Container, boot.ProvesInstallation():
		return false
	case boot.Source == record.FromDisk:
		return !env.opts.Kexec
	}

	// One reboot is all that can be asked, because a config or a schematic may give the installed system the same arguments.
	return i.RebootedFrom == "" || i.RebootedFrom == boot.ID
}

// stateOnDisk returns the state of a node that a plan finds installed.
func (pl *planner) stateOnDisk(m *observation.Machine) lifecycle.State {
	i := installingOn(m.Known)
	if pl.env.needsReboot(describeBoot(m.Node, i, m.Running), i, m.Running) {
		return lifecycle.Configured
	}

	return lifecycle.Installed
}

// proveFirmwareBoot reboots a node that still runs its first boot, or may have come up by kexec. It reports whether the node
// is through.
func (db *diskBoot) proveFirmwareBoot(ctx context.Context, host string, running talos.Running) (through bool, err error) {
	n := db.node

	boot := describeBoot(n.Node, n.installing, running)
	boot.ByFirmware = boot.ByFirmware && !n.env.opts.Kexec
	n.boot = boot

	if !n.env.needsReboot(boot, n.installing, running) {
		return true, nil
	}

	// It may join etcd at any moment, and a second member that never returns would end the quorum (I13).
	joinsEtcd := n.config.ControlPlane() && n.run.approval().Etcd == nil
	if joinsEtcd || running.BootID == "" || mayHaveWorked(ctx, n.admin, host, running) {
		return true, db.warnOfUnprovenBoot()
	}

	return false, db.rebootNewNode(ctx, host, running, "rebooting it, to verify that its firmware boots the installation")
}

// rebootNewNode reboots a node that has never been Ready.
func (db *diskBoot) rebootNewNode(ctx context.Context, host string, running talos.Running, message string) error {
	n := db.node

	if err := db.bmc.leaveNetworkBoot(ctx); err != nil {
		return err
	}
	if err := db.permits.permitChange(ctx); err != nil {
		return err
	}
	n.installing.RebootedFrom = running.BootID
	if err := n.tell(message); err != nil {
		return err
	}
	mode := talos.RebootPowercycle
	if n.env.opts.Kexec {
		mode = talos.RebootDefault
	}
	err := n.admin.Reboot(ctx, host, mode)
	if err != nil && !errors.Is(err, talos.ErrOutcomeUnknown) {
		return failed(api.CauseTalos, "reboot it: %w", err)
	}
	db.endingBoot = running.BootID
	db.noteSighting(sighting{what: "it was told to reboot"})
	return nil
}

// warnOfUnprovenBoot is for a node that cannot be rebooted safely.
func (db *diskBoot) warnOfUnprovenBoot() error {
	n := db.node

	warning := fmt.Sprintf("it is not verified that its firmware boots it: check that with %s", advice.Reboot.Of(n.Cluster, n.Name).With("--powercycle").Inline())
	n.amend(func(r *store.Node) { r.Warnings = slices.Concat(r.Warnings, []string{warning}) })
	return n.tell(warning)
}
