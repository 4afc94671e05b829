package daemon

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
)

const (
	// DefaultRebootsPerDay has room for an upgrade of Talos with five stops, and a change of the config.
	DefaultRebootsPerDay = 6
	rebootPeriod         = 24 * time.Hour
)

// budgetReboots returns an error if an automatic plan would take a machine beyond its budget of reboots (I7). A machine
// without a recent reboot may take any plan, because a long path would otherwise never begin. machines has the IDs by the
// names of the nodes.
func (d *Daemon) budgetReboots(plan upgrade.Plan) (machines map[string]string, err error) {
	settings, g := d.current()
	members, err := d.members(g, plan.Cluster)
	if err != nil {
		return nil, err
	}
	machines = make(map[string]string, len(members))
	for _, id := range slices.Sorted(maps.Keys(members)) {
		machines[members[id].Name] = id
	}
	if plan.Withdrawn != "" || plan.Has(upgrade.ActionResume) || len(plan.Owed) > 0 {
		return machines, nil // it was within the budget when it began, and must not leave a node or a hook half done
	}
	budget := cmp.Or(settings.RebootsPerDay, DefaultRebootsPerDay)
	for _, n := range cluster.Summary(plan).Nodes {
		if n.Reboots == 0 {
			continue
		}
		recent, err := d.opts.Store.Reboots(machines[n.Node], time.Now().Add(-rebootPeriod))
		if err != nil {
			return nil, err
		}
		if over := min(len(recent)+n.Reboots-budget, len(recent)); over > 0 {
			return nil, fmt.Errorf("%s: the daemon has rebooted it %d times in 24 hours, and %d more would exceed budgets.rebootsPerDay (%d) until %s: "+
				"look for an input that keeps changing, such as an exec: patch, or run the rollout's command yourself",
				n.Node, len(recent), n.Reboots, budget, recent[over-1].Add(rebootPeriod).UTC().Format("2006-01-02 15:04 MST"))
		}
	}
	return machines, nil
}

// countReboot charges a reboot of an automatic rollout to its machine as it happens, so that it counts even if the daemon dies.
func (d *Daemon) countReboot(e store.Event) {
	if e.State != string(lifecycle.Rebooting) || e.Previous == e.State {
		return
	}
	d.mu.Lock()
	j := d.active(rollouts, e.Cluster)
	d.mu.Unlock()
	if j == nil || j.machines[e.Node] == "" {
		return
	}
	if err := d.opts.Store.NoteReboot(j.machines[e.Node], time.Now(), rebootPeriod); err != nil {
		d.opts.Log.Error("a reboot is not counted against budgets.rebootsPerDay", "cluster", e.Cluster, "node", e.Node, "error", err)
	}
}
