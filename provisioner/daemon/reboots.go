package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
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
	// charged says by node name whether its present turn is counted.
	charged *sync.Map
}

var errRebootBudget = errors.New("budgets.rebootsPerDay")

// budgetReboots returns an error if an automatic plan would take a machine beyond its budget of reboots (I7).
func (ro *rolloutRunner) budgetReboots(u Upgrade, plan rollout.Plan) (rebootCount, error) {
	g := ro.inventory.newestGeneration()
	members, err := identifyMembers(ro.opts.Store, g, plan.Cluster)
	if err != nil {
		return rebootCount{}, err
	}
	count := rebootCount{ids: make(map[string]string, len(members)), charged: &sync.Map{}}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		count.ids[members[id].Name] = id
	}
	err = ro.checkReboots(plan, count.ids)
	if !isUrgent(plan) || !errors.Is(err, errRebootBudget) {
		return count, err
	}
	// It must not leave a node or a hook half done. What it has begun with was within the budget, but a newer config is not.
	u.KeepApproval()
	return count, nil
}

// checkReboots lets a machine without a recent reboot take any plan, because a long path would otherwise never begin.
func (ro *rolloutRunner) checkReboots(plan rollout.Plan, ids map[string]string) error {
	settings := ro.settings.get()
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
		if n.Action == rollout.ActionResume { // the plan does not say what follows its turn
			more = max(more, 1)
		}
		if more == 0 {
			continue
		}
		recent, err := ro.opts.Store.Reboots(ids[n.Node], time.Now().Add(-rebootPeriod))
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
func (ev *eventLog) countReboot(e store.Event) {
	orders := e.State == string(lifecycle.Rebooting) || e.State == string(lifecycle.Drained) && e.Previous == e.State
	if !orders && e.State != string(lifecycle.Gated) {
		return
	}
	j, active := activeJobOf[*rolloutOp](ev.jobs, e.Cluster)
	if !active || j.adapter.reboots.ids[e.Node] == "" {
		return
	}
	id := j.adapter.reboots.ids[e.Node]
	previous, _ := j.adapter.reboots.charged.Swap(e.Node, orders)
	if wasCharged, _ := previous.(bool); wasCharged || !orders {
		return
	}
	if err := ev.opts.Store.NoteReboot(id, time.Now(), rebootPeriod); err != nil {
		ev.opts.Log.Error("a reboot is not counted against budgets.rebootsPerDay", "cluster", e.Cluster, "node", e.Node, "error", err)
	}
}
