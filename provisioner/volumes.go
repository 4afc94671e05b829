package provisioner

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/internal/observation"
	"github.com/talos-provision/provision/provisioner/internal/preflight"
	"github.com/talos-provision/provision/provisioner/talos"
)

// wipeArg empties only the disk with Talos. System volumes on other disks are wiped afterwards in
// maintenance, one by one, so that the user's volumes beside them stay.

// canSweep reports whether a run can wipe old system volumes of a node in maintenance.
func (c *Controller) canSweep(n inventory.Node, goal Goal) bool {
	_, wipes := c.opts.Prober.(preflight.VolumeWiper)
	return wipes && talos.WipesInMaintenance(n.TalosVersion) && !c.fetchesConfig(n, goal)
}

// prepareDisks makes sure that an installation finds no old system volume, and destroys nothing that
// was not accepted. It returns a clause about what the installer will replace, or "".
func (n *node) prepareDisks(ctx context.Context) (replaces string, err error) {
	named := n.reinstall || n.snapshot().Reinstall
	if !named && !n.goal.Installs() {
		return "", nil
	}
	if len(n.volumes) == 0 {
		return "", n.authorize(preflight.Configure, nil, verdict{})
	}
	m, err := n.check(ctx, preflight.Sweep)
	if err != nil {
		return "", err
	}
	if n.goal.Installs() {
		if _, err := n.decide(ctx, m, preflight.Configure); err != nil {
			return "", err
		}
		if losses := preflight.Losses(m, preflight.Configure); len(losses) > 0 && losses[0].Whole {
			replaces = ", and replaces " + losses[0].String()
		}
	} else {
		m.SystemDisk = "" // no installer overwrites the install disk, so its old system volumes are swept too
	}
	return replaces, n.sweep(ctx, m)
}

// sweep wipes the old system volumes of a machine in maintenance, if it has any.
func (n *node) sweep(ctx context.Context, m *observation.Machine) error {
	losses := preflight.Losses(m, preflight.Sweep)
	if len(losses) == 0 {
		return nil
	}
	permit, err := n.decide(ctx, m, preflight.Sweep)
	if err != nil {
		return err
	}
	if err := n.tell("wipes its old system volumes: " + strings.Join(describeLosses(losses), "; ")); err != nil {
		return err
	}
	wiper, _ := n.c.opts.Prober.(preflight.VolumeWiper) // the permit depends on canSweep
	if err := permit.WipeLeftovers(ctx, wiper, n.checkMachine); err != nil {
		return &Failure{Cause: CauseVolumes, Err: fmt.Errorf("wipe its old system volumes: %w", err), Hint: "look at the server's console, and name it with --reinstall again"}
	}
	return nil
}

func describeLosses(losses []preflight.Loss) (texts []string) {
	for _, l := range losses {
		texts = append(texts, l.String())
	}
	return texts
}

// systemVolumes returns the UUIDs of the volumes of Talos itself that hold data.
func systemVolumes(volumes []talos.Volume) (uuids []string) {
	for _, v := range preflight.Leftovers(&observation.Machine{Volumes: volumes}) {
		if v.UUID != "" {
			uuids = append(uuids, v.UUID)
		}
	}
	return uuids
}

// keptVolumes says which system volumes of the wiped installation a new one still has.
func (n *node) keptVolumes(ctx context.Context, host string) (kept []string, err error) {
	lister, lists := n.admin.(observation.VolumeLister)
	former := n.snapshot().FormerVolumes
	if !lists || len(former) == 0 {
		return nil, nil
	}
	volumes, err := lister.Volumes(ctx, host)
	for _, v := range volumes {
		if slices.Contains(former, v.UUID) {
			kept = append(kept, fmt.Sprintf("%s on %s is the volume of the old installation", v.Name, v.Disk))
		}
	}
	return kept, err
}
