package install

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// noteHardware keeps the disks and cards of an observation that has confirmed the node.
func (n *node) noteHardware(o talos.Observation) {
	n.amend(func(r *store.Node) { r.Hardware = hardwareOf(o, r.Hardware, n.machine.HasBeenInstalled()) })
}

// withDiskHint lets a failure of the install disk name the line that chose the disk, if the source of
// the configs can tell it. It proposes one of the disks of a machine in maintenance, which may be nil.
func (env *environment) withDiskHint(n inventory.Node, disks []talos.Disk, f *Failure) *Failure {
	if held, is := errors.AsType[*diskinfo.HeldError](f.Err); is {
		f.Hint = "select another install disk, or destroy all data on these disks with `" + diskinfo.WipeCommand(n, held.Names, talos.WipeFast) + "`, and retry"
		if disks == nil {
			f.Hint += "; if Talos runs from them, first run `" + reinstallCommand(n, Request{Until: api.UntilMaintenance}) + "`"
		}
		return f
	}
	configs := env.current().Configs
	if configs == nil {
		return f
	}
	if origin := configs.DiskOrigin(n); origin != "" {
		f.Hint = fmt.Sprintf("fix %s and retry; %s shows the disks", origin, advice.Describe.Of(n.Cluster, n.Name).Inline())
	}
	known, _ := machines.At(env.opts.Store, n) // the preflight protects the disks in any case
	h := hardwareOf(talos.Observation{Disks: disks}, nil, known.HasBeenInstalled())
	if disk, found := h.LikelyDisk(n.InstallDiskModel); found && n.InstallDisk+n.InstallDiskModel != "" && !machineconfig.IsMirror(n.InstallDisk) {
		f.Hint = fmt.Sprintf("%s; if the disk was replaced by %s, %s writes installDisk: %s", f.adviceFor(n.Cluster, n.Name), disk.Summary(), advice.ClusterInit.Of(n.Cluster).With("--install-disk", "auto").Inline(), h.PathOf(disk))
	}
	return f
}

// hardwareOf returns the disks and cards of a machine that was confirmed in maintenance. For a part
// that could not be read, it keeps what was known. known may be nil.
func hardwareOf(o talos.Observation, known *store.Hardware, wasInstalled bool) *store.Hardware {
	if o.Disks == nil && o.Links == nil {
		return known
	}
	h := &store.Hardware{Disks: []store.Disk{}, Cards: []store.Card{}, Seen: time.Now().UTC()}
	for _, d := range o.Disks {
		if !d.Virtual {
			disk := recordDisk(d, o.Disks)
			disk.Protected = wasInstalled && disk.Contents != "" && !disk.System
			h.Disks = append(h.Disks, disk)
		}
	}
	for _, l := range o.Links {
		if l.Physical {
			h.Cards = append(h.Cards, store.Card{Name: l.Name, MAC: l.MAC, Carrier: l.Carrier, Speed: l.Speed, Driver: l.Driver})
		}
	}
	if known != nil && o.Disks == nil {
		h.Disks, h.Seen = known.Disks, known.Seen
	}
	if known != nil && o.Links == nil {
		h.Cards = known.Cards
	}
	return h
}

func recordDisk(d talos.Disk, all []talos.Disk) store.Disk {
	attachment, _ := diskinfo.Classify(d)
	disk := store.Disk{
		Path: d.DevPath, Size: d.Size, Type: d.Type, Transport: d.Transport, Model: d.Model, Serial: d.Serial, WWID: d.WWID,
		StablePath: diskinfo.StablePath(d, all), ReadOnly: d.ReadOnly || d.CDROM, System: d.System,
		Attachment: string(attachment), Contents: diskinfo.Summarize(d),
	}
	if held := diskinfo.FindHolder(d, all, ""); held != nil && !d.System {
		disk.WipeWith = strings.Join(held.Names, ",")
	}
	return disk
}

// judgeInstallDisk adds the install disk to the plan of a machine in maintenance, or holds it if that disk needs a wipe first, or
// if a volume would have no disk.
func (pl *planner) judgeInstallDisk(p PlanNode, disks []talos.Disk) PlanNode {
	disk, err := p.config.SelectDisk(disks)
	switch _, isHeld := errors.AsType[*diskinfo.HeldError](err); {
	case isHeld:
		return p.refuse(pl.env.withDiskHint(p.node, disks, held(api.CauseInstallDisk, "%w", err)))
	case err == nil:
		if refusal := checkVolumeDisks(p.config, disks, disk, "nothing was written"); refusal != nil {
			return p.refuseConfig(refusal, refusal.Hint)
		}
		p.InstallDisk = describeDisk(disk, disks)
		p.Warnings = append(p.Warnings, warnOfBootDisks(disk, disks)...)
		if _, reason := diskinfo.Classify(disk); reason != "" && !disk.Virtual && slices.ContainsFunc(disks, isLocal) {
			p.Warnings = append(p.Warnings, "its install disk "+disk.DevPath+" "+reason)
		}
	case len(disks) > 0:
		p.Warnings = append(p.Warnings, "its install disk is uncertain, so the run will fail: "+pl.env.withDiskHint(p.node, disks, failed(api.CauseInstallDisk, "%w", err)).Advice())
	}
	return p
}

// checkVolumeDisks returns the hold of a node with a volume that would get no disk, or nil. outcome begins its message.
func checkVolumeDisks(config machineconfig.Config, disks []talos.Disk, system talos.Disk, outcome string) *Failure {
	err := config.CheckVolumeDisks(disks, system)
	if err == nil {
		return nil
	}

	f := held(api.CauseMachineConfig, "%s: %w", outcome, err)
	f.Hint = "add the disk, correct that selector, or keep that patch from this node until it is installed"

	return f
}

func isLocal(d talos.Disk) bool {
	attachment, _ := diskinfo.Classify(d)
	return attachment == diskinfo.Local
}
