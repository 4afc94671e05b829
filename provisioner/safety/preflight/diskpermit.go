package preflight

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// DiskClient reads and wipes the data disks of the node at a host.
type DiskClient interface {
	DiskUsage(ctx context.Context, host string) ([]talos.DiskUsage, error)
	WipeDisks(ctx context.Context, host string, w talos.DiskWipe) error
}

// DiskResetter wipes data disks during a reset.
type DiskResetter interface {
	ResetDataDisks(ctx context.Context, host string, r talos.DiskReset) error
}

// DiskProber is DiskClient for nodes in maintenance mode.
type DiskProber interface {
	DiskUsage(ctx context.Context, host string) ([]talos.DiskUsage, error)
	WipeDisks(ctx context.Context, host string, w talos.DiskWipe, confirm func(talos.Observation) error) error
}

// InMaintenance returns a client that wipes only a machine that confirm accepts (I5).
func InMaintenance(prober DiskProber, confirm func(talos.Observation) error) DiskClient {
	return maintenanceDisks{prober, confirm}
}

type maintenanceDisks struct {
	DiskProber
	confirm func(talos.Observation) error
}

func (c maintenanceDisks) WipeDisks(ctx context.Context, host string, w talos.DiskWipe) error {
	return c.DiskProber.WipeDisks(ctx, host, w, c.confirm)
}

// DataWipe returns the disks and the method that the permit is for.
func (p Permit) DataWipe() DataWipe { return p.consent.Data }

// selector judges the disks again as the connection of the wipe shows them, and then calls begin (I15).
func (p Permit) selector(consent Consent, begin func() error) talos.DiskSelector {
	return func(usage []talos.DiskUsage) (paths []string, _ error) {
		now := *p.machine
		now.Usage = usage
		if refusals := checkDisks(request{&now, p.action, consent}); refusals != nil {
			return nil, refusals[0]
		}
		for _, d := range consent.Data.Disks {
			u, _ := locate(&now, d)
			paths = append(paths, u.Disk.DevPath)
		}
		return paths, begin()
	}
}

// WipeDataDisks wipes the disks of the consent while the machine runs. Directly before, begin gets their present paths in the
// order of the consent. It returns those that need no wipe, and its error prevents all.
func (p Permit) WipeDataDisks(ctx context.Context, node DiskClient, begin func([]string, []talos.DiskUsage) ([]string, error), progress func(talos.Disk, uint64)) error {
	if err := p.Covers(wipeDataDisks); err != nil {
		return err
	}
	consent := p.consent
	consent.Data.Reboot = false
	selectAll := p.selector(consent, func() error { return nil })
	selectLeft := func(usage []talos.DiskUsage) ([]string, error) {
		paths, err := selectAll(usage)
		if err != nil {
			return nil, err
		}
		done, err := begin(paths, usage)
		return slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(done, path) }), err
	}
	return node.WipeDisks(ctx, p.machine.Host, talos.DiskWipe{Select: selectLeft, Method: consent.Data.Method, Progress: progress})
}

// ResetDataDisks wipes the disks of the consent with the fast method, during a reset. For a removal, that is the one of Reset or
// ResetVolumes. For WipeData, it keeps the system disk, and the machine reboots.
func (p Permit) ResetDataDisks(ctx context.Context, node DiskResetter, begin func() error) error {
	if err := p.Covers(resetDataDisks); err != nil {
		return err
	}
	if p.machine.System != observation.Configured || p.action == WipeData && !p.consent.Data.Reboot {
		return fmt.Errorf("reset %s: %w", p.machine.Node.Name, ErrNoPermit)
	}
	order := talos.DiskReset{Select: p.selector(p.consent, begin), System: p.action != WipeData, Reboot: p.action != Remove || p.machine.Node.BMC.NeverOff}
	if p.action == Reset {
		var err error
		if order.Labels, err = p.resetLabels(); err != nil {
			return err
		}
	}
	return node.ResetDataDisks(ctx, p.machine.Host, order)
}
