package rollout_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/talos"
)

// shelf has the data disks of one machine of a rack.
type shelf struct {
	node  string
	disks []talos.DiskUsage
	// named are the serials that an operator has asked to wipe. wiped has the methods that each serial got, in their order.
	named []string
	wiped map[string][]talos.WipeMethod
}

func dataDisk(path, serial string, formats ...string) talos.DiskUsage {
	u := talos.DiskUsage{Disk: talos.Disk{DevPath: path, Serial: serial, Model: "ST4000", Transport: "sas", Size: 4e12}}
	for _, format := range formats {
		u.Signatures = append(u.Signatures, talos.Signature{Device: path, Format: format, UUID: "uuid-" + serial})
	}
	return u
}

// shelve gives a node its system disk and the disks OLD with a file system, LVM with an active volume, OSD and KEEP.
func (r *rack) shelve(node string) *shelf {
	if r.shelf == nil {
		system, lvm := dataDisk("/dev/sda", "SYSTEM", "gpt"), dataDisk("/dev/sdc", "LVM", "lvm2-pv")
		system.Disk.System = true
		lvm.Holders = []talos.Holder{{Kind: talos.LogicalVolume, Device: "/dev/dm-0", Name: "vg/lv", Disks: []string{"/dev/sdc"}}}
		r.shelf = &shelf{node: node, wiped: map[string][]talos.WipeMethod{}, disks: []talos.DiskUsage{
			system, dataDisk("/dev/sdb", "OLD", "xfs"), lvm, dataDisk("/dev/sdd", "OSD", "bluestore"), dataDisk("/dev/sde", "KEEP", "ext4"),
		}}
	}
	return r.shelf
}

func (s *shelf) disk(serial string) *talos.DiskUsage {
	return &s.disks[slices.IndexFunc(s.disks, func(u talos.DiskUsage) bool { return u.Disk.Serial == serial })]
}

// erase is the oracle of every wipe of data disks. Like Talos, it refuses a busy disk unless a reset wipes it.
func (r *rack) erase(ctx context.Context, call, host string, choose talos.DiskSelector, method talos.WipeMethod, then func(*box)) error {
	var usage []talos.DiskUsage
	r.with(func() { usage = slices.Clone(r.shelf.disks) })
	paths, err := choose(usage)
	if err != nil {
		return fmt.Errorf("%w: %w", talos.ErrNotConfirmed, err)
	}
	return r.do(ctx, call, host, func() error {
		b, s := r.at(host), r.shelf
		if name := r.reset[host]; name != s.node && (b == nil || b.Name != s.node) {
			r.blame("the disks of another machine are wiped, at %s", host)
		}
		for i := range s.disks {
			u := &s.disks[i]
			switch {
			case !slices.Contains(paths, u.Disk.DevPath):
				continue
			case !slices.Contains(s.named, u.Disk.Serial):
				r.blame("the disk %s is wiped, which nobody has named", u.Disk.Serial)
			case call == "WipeDisks" && len(u.Holders)+len(u.Mounts) > 0:
				return errors.New("block device is mounted or in use")
			case call == "WipeDisks" && len(u.Processes) > 0:
				r.blame("the disk %s is wiped under a running process", u.Disk.Serial)
			}
			s.wiped[u.Disk.Serial] = append(s.wiped[u.Disk.Serial], method)
			*u = talos.DiskUsage{Disk: u.Disk}
		}
		then(b)
		return nil
	})
}

func (t rackTalos) DiskUsage(ctx context.Context, host string) (usage []talos.DiskUsage, err error) {
	return usage, t.node(ctx, "DiskUsage", host, func(*box) error {
		usage = slices.Clone(t.rack.shelf.disks)
		return nil
	})
}

func (t rackTalos) WipeDisks(ctx context.Context, host string, w talos.DiskWipe) error {
	if t.confirm(t.Inspect(ctx, host).Facts) != nil {
		return talos.ErrNotConfirmed
	}
	return t.rack.erase(ctx, "WipeDisks", host, w.Select, w.Method, func(b *box) {
		if !t.habits.guards(b.Name) {
			t.blame("the disks of %s are wiped without the hooks around it", b.Name)
		}
	})
}

func (t rackTalos) ResetDataDisks(ctx context.Context, host string, reset talos.DiskReset) error {
	if t.confirm(t.Inspect(ctx, host).Facts) != nil {
		return talos.ErrNotConfirmed
	}
	err := t.rack.erase(ctx, "ResetDataDisks", host, reset.Select, talos.WipeFast, func(b *box) {
		if reset.System {
			return
		}
		if !b.k.Unschedulable || !reset.Reboot {
			t.blame("%s is reset for its disks without a cordon, or without a reboot", b.Name)
		}
		t.takenDown(b)
		t.goDown(b, 3*time.Minute)
	})
	switch {
	case err != nil || !reset.System:
		return err
	case len(reset.Labels) > 0:
		return t.ResetVolumes(ctx, host, reset.Labels)
	}
	return t.Reset(ctx, host)
}

// rackDisks is the maintenance API of a machine that a removal has reset.
type rackDisks struct{ r *rack }

func (d rackDisks) DiskUsage(context.Context, string) (usage []talos.DiskUsage, _ error) {
	d.r.with(func() { usage = slices.Clone(d.r.shelf.disks) })
	return usage, nil
}

func (d rackDisks) WipeDisks(ctx context.Context, host string, w talos.DiskWipe, confirm func(talos.Observation) error) error {
	if err := confirm(d.r.probe(ctx, host)); err != nil {
		return err
	}
	return d.r.erase(ctx, "WipeDisks", host, w.Select, w.Method, func(*box) {})
}

// planWipe plans the real wipe of a request for the node of the shelf.
func (r *rack) planWipe(ctx context.Context, o rollout.Options, request api.WipeRequest) (*remove.Wipe, api.WipePlan, error) {
	r.exchange()
	request.Cluster, request.Node = "prod", r.shelf.node
	r.shelf.named, r.disruption = request.Disks, rollout.DisruptionNone
	wipe, err := remove.NewWipe(ctx, r.clusterOptions(o), request)
	if err != nil {
		return nil, api.WipePlan{}, err
	}
	wipe.Follow(r.newest)
	plan, err := wipe.Plan(ctx)
	if plan.Reboots {
		r.disruption = rollout.DisruptionReboot
	}
	return wipe, plan, err
}

// wipe does what an operator would: it resumes an unfinished reboot, and then runs the wipe.
func (r *rack) wipe(ctx context.Context, o rollout.Options, request api.WipeRequest) error {
	defer r.exchange()
	wipe, plan, err := r.planWipe(ctx, o, request)
	if slices.ContainsFunc(plan.Refusals, func(o api.Obstacle) bool { return o.Code == string(remove.CodeUnfinished) }) {
		if err := r.resume(ctx, o); err != nil {
			return err
		}
		wipe, plan, err = r.planWipe(ctx, o, request)
	}
	if err != nil || len(plan.Refusals) > 0 {
		return cmp.Or(err, fmt.Errorf("refused: %v", plan.Refusals))
	}
	return wipe.Run(ctx)
}

// resume continues the unfinished rollout. It may not wipe anything.
func (r *rack) resume(ctx context.Context, o rollout.Options) error {
	r.shelf.named, r.disruption = nil, rollout.DisruptionReboot
	options := r.clusterOptions(o)
	options.Request = api.UpgradeRequest{Cluster: "prod", Continue: true}
	u, err := cluster.New(ctx, options)
	if err != nil {
		return err
	}
	plan, err := u.Plan(ctx)
	if err == nil {
		_, err = u.Run(ctx, plan)
	}
	return err
}
