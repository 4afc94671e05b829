package install

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/talos"
)

// wipeArg empties only the disk with Talos. System volumes on other disks are wiped afterwards in
// maintenance, one by one, so that the user's volumes beside them stay.

// diskPreparation wipes what the plan names on a machine in maintenance mode.
type diskPreparation struct {
	node    *node
	permits *permits
}

// canSweep reports whether a run can wipe old system volumes of a node in maintenance.
func (env *environment) canSweep(n inventory.Node, goal api.Goal) bool {
	return talos.WipesInMaintenance(n.TalosVersion) && !env.fetchesConfig(n, goal)
}

// prepareDisks makes sure that an installation finds no old system volume, and destroys nothing that
// was not accepted. It returns a clause about what the installer will replace, or "".
func (dp *diskPreparation) prepareDisks(ctx context.Context) (replaces string, err error) {
	n := dp.node

	named := n.reinstall || n.snapshot().Reinstall
	if !named && !n.goal.Installs() {
		return "", nil
	}
	if len(n.volumes) == 0 && n.volumes != nil {
		return "", dp.permits.authorize(preflight.Configure, nil, verdict{})
	}
	m, err := dp.checkVolumes(ctx)
	switch {
	case err != nil:
		return "", err
	case m.Volumes == nil && named:
		f := failed(api.CauseVolumes, "its volumes cannot be read in maintenance mode, so old ones may be left; %s", n.diskNote())
		f.Hint = "pass it to --reinstall again"
		return "", f
	case m.Volumes == nil && len(n.volumes) == 0:
		return "", dp.permits.authorize(preflight.Configure, nil, verdict{})
	}
	if n.goal.Installs() {
		if _, err := dp.permits.decide(ctx, m, preflight.Configure); err != nil {
			return "", err
		}
		if losses := replaced(m); len(losses) > 0 {
			replaces = ", and replaces " + strings.Join(describeLosses(losses), "; ")
		}
	} else {
		m = withoutInstaller(m)
	}
	return replaces, dp.sweep(ctx, m)
}

// withoutInstaller is for a run that ends in maintenance mode. Nothing overwrites the install disk then, so the old system
// volumes on it are left over too.
func withoutInstaller(m *observation.Machine) *observation.Machine {
	left := *m
	left.SystemDisk = ""

	return &left
}

// replaced returns the disks with content that the installation of a machine in maintenance overwrites.
func replaced(m *observation.Machine) []preflight.Loss {
	return slices.DeleteFunc(preflight.Losses(m, preflight.Configure), func(l preflight.Loss) bool { return !l.Whole || len(l.Volumes) == 0 })
}

// checkVolumes observes a machine in maintenance until it has listed its volumes. A probe that runs out of time
// leaves them unknown, which is not empty (I14).
func (dp *diskPreparation) checkVolumes(ctx context.Context) (*observation.Machine, error) {
	const looks = 5
	for look := 1; ; look++ {
		m, err := dp.permits.check(ctx, preflight.Sweep)
		if err != nil || m.Volumes != nil || look == looks {
			return m, err
		}
		if err := clock.Sleep(ctx, dp.node.env.opts.PollInterval); err != nil {
			return nil, err
		}
	}
}

// sweep wipes the old system volumes of a machine in maintenance, if it has any.
func (dp *diskPreparation) sweep(ctx context.Context, m *observation.Machine) error {
	n := dp.node

	losses := preflight.Losses(m, preflight.Sweep)
	if len(losses) == 0 {
		return nil
	}
	permit, err := dp.permits.decide(ctx, m, preflight.Sweep)
	if err != nil {
		return err
	}
	if err := n.tell("wiping its old system volumes: " + strings.Join(describeLosses(losses), "; ")); err != nil {
		return err
	}
	if err := permit.WipeLeftovers(ctx, n.env.opts.Prober, n.checkMachine); err != nil {
		return &Failure{
			Cause: api.CauseVolumes, Err: fmt.Errorf("wipe its old system volumes: %w", err), Hint: "check the server console, and pass it to --reinstall again",
		}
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
func (db *diskBoot) keptVolumes(ctx context.Context, host string) (kept []string, err error) {
	former := db.node.snapshot().FormerVolumes
	if len(former) == 0 {
		return nil, nil
	}
	volumes, err := db.node.admin.Volumes(ctx, host)
	for _, v := range volumes {
		if slices.Contains(former, v.UUID) {
			kept = append(kept, fmt.Sprintf("%s on %s is the volume of the old installation", v.Name, v.Disk))
		}
	}
	return kept, err
}
