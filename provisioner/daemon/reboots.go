package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
)

const (
	// DefaultRebootsPerDay has room for an upgrade of Talos with five stops, and a change of the config.
	DefaultRebootsPerDay = 6
	rebootPeriod         = 24 * time.Hour
)

// rebootCount belongs to a job whose reboots count against the budget.
type rebootCount struct {
	// ids has the machines by the names of their nodes.
	ids map[string]string
	// charged has the nodes whose present turn is counted. Daemon.mu guards it.
	charged map[string]bool
}

// approvalKeeper is an Upgrade that can continue without approving what its plan adds.
type approvalKeeper interface{ KeepApproval() }

var errRebootBudget = errors.New("budgets.rebootsPerDay")

// budgetReboots returns an error if an automatic plan would take a machine beyond its budget of reboots (I7).
func (d *Daemon) budgetReboots(u approvalKeeper, plan upgrade.Plan) (rebootCount, error) {
	_, g := d.current()
	members, err := d.members(g, plan.Cluster)
	if err != nil {
		return rebootCount{}, err
	}
	count := rebootCount{ids: make(map[string]string, len(members)), charged: map[string]bool{}}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		count.ids[members[id].Name] = id
	}
	err = d.checkReboots(plan, count.ids)
	if !isUrgent(plan) || !errors.Is(err, errRebootBudget) {
		return count, err
	}
	// It must not leave a node or a hook half done. What it has begun with was within the budget, but a newer config is not.
	u.KeepApproval()
	return count, nil
}

// checkReboots lets a machine without a recent reboot take any plan, because a long path would otherwise never begin.
func (d *Daemon) checkReboots(plan upgrade.Plan, ids map[string]string) error {
	settings, _ := d.current()
	budget, planned := cmp.Or(settings.RebootsPerDay, DefaultRebootsPerDay), map[string]int{}
	for _, n := range cluster.Summary(plan).Nodes {
		planned[n.Node] = n.Reboots
	}
	spare := 0
	if plan.Repairs() { // the reboot that broke a node may have been its last one (I24)
		spare = 1
	}
	for _, n := range plan.Nodes {
		more := planned[n.Node]
		if n.Action == upgrade.ActionResume { // the plan does not say what follows its turn
			more = max(more, 1)
		}
		if more == 0 {
			continue
		}
		recent, err := d.opts.Store.Reboots(ids[n.Node], time.Now().Add(-rebootPeriod))
		if err != nil {
			return err
		}
		if over := min(len(recent)+more-budget-spare, len(recent)); over > 0 {
			return fmt.Errorf("%s: the daemon has rebooted it %d times in 24 hours, and %d more would exceed %w (%d) until %s: "+
				"look for an input that keeps changing, such as an exec: patch, or run the rollout's command yourself",
				n.Node, len(recent), more, errRebootBudget, budget, recent[over-1].Add(rebootPeriod).UTC().Format("2006-01-02 15:04 MST"))
		}
	}
	return nil
}

// countReboot charges a turn of an automatic rollout to its machine before the order that reboots it, so that it counts even
// if the daemon dies. With the legacy API, that is the order to install. A turn that a restart interrupts may count twice.
func (d *Daemon) countReboot(e store.Event) {
	orders := e.State == string(upgrade.Rebooting) || e.State == string(upgrade.Drained) && e.Previous == e.State
	if !orders && e.State != string(upgrade.Gated) {
		return
	}
	var id string
	d.mu.Lock()
	if j, active := activeJobOf[*rolloutOp](d, e.Cluster); active && j.adapter.reboots.ids[e.Node] != "" {
		reboots := j.adapter.reboots
		if orders && !reboots.charged[e.Node] {
			id = reboots.ids[e.Node]
		}
		reboots.charged[e.Node] = orders
	}
	d.mu.Unlock()
	if id == "" {
		return
	}
	if err := d.opts.Store.NoteReboot(id, time.Now(), rebootPeriod); err != nil {
		d.opts.Log.Error("a reboot is not counted against budgets.rebootsPerDay", "cluster", e.Cluster, "node", e.Node, "error", err)
	}
}
