package install

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Departed returns the records that an unfinished run has not taken to their goal, and whose machines the inventory no
// longer has under any name (I11). over means that the run has lost a node, and has nothing left to do for the others.
func Departed(s *store.Store, r store.Run, nodes []inventory.Node) (departed []store.Node, over bool, err error) {
	if mayHaveAnyMachine(nodes) {
		return nil, false, nil
	}

	listed := make(map[string]bool, len(nodes))
	for _, n := range nodes {
		listed[n.ID()] = true
	}
	if !r.Finished.IsZero() || !slices.ContainsFunc(r.Nodes, func(id string) bool { return !listed[id] }) {
		return nil, false, nil
	}
	records, err := s.Nodes("") // after a rename of its cluster, they have the former name
	if err != nil {
		return nil, false, err
	}
	present, err := presentMachines(s, nodes)
	if err != nil {
		return nil, false, err
	}
	open := map[string]bool{}
	for _, id := range r.Nodes {
		open[id] = listed[id]
	}
	for _, record := range records {
		id, goal := recordID(record), api.Goal(cmp.Or(record.Goal, r.Until, string(api.UntilReady)))
		switch {
		case record.Run != r.ID:
		case listed[id] || present[record.Machine]:
			open[id] = !Ended(record, goal)
		case lifecycle.State(record.State).GivenUp() || !goal.Reached(lifecycle.State(record.State)):
			departed = append(departed, record)
		}
	}
	return departed, !slices.Contains(slices.Collect(maps.Values(open)), true), nil
}

// DepartedFailures returns the records of new nodes that a finished run has given up, and whose machines the inventory no longer
// has under any name. The record of a machine that has been Ready stays, because it may still be a member.
func DepartedFailures(s *store.Store, nodes []inventory.Node) ([]store.Node, error) {
	if mayHaveAnyMachine(nodes) {
		return nil, nil
	}

	records, err := s.Nodes("")
	if err != nil {
		return nil, err
	}

	listed := make(map[string]bool, len(nodes))
	for _, n := range nodes {
		listed[n.ID()] = true
	}

	failures := slices.DeleteFunc(records, func(r store.Node) bool { return listed[recordID(r)] || !lifecycle.State(r.State).GivenUp() })
	if len(failures) == 0 {
		return nil, nil
	}

	kept, errPresent := presentMachines(s, nodes)
	all, errMachines := s.Machines()
	runs, errRuns := s.Runs()
	if err := errors.Join(errPresent, errMachines, errRuns); err != nil {
		return nil, err
	}

	for _, m := range all {
		if m.ConfiguredBy != "" && m.Installing == nil {
			kept[m.ID] = true
		}
	}

	return slices.DeleteFunc(failures, func(r store.Node) bool {
		isUnfinished := slices.ContainsFunc(runs, func(run store.Run) bool { return run.ID == r.Run && run.Finished.IsZero() })

		return kept[r.Machine] || isUnfinished
	}), nil
}

// ForgetDepartedFailures deletes what DepartedFailures finds. The machines keep their protection and their records.
func (c *Controller) ForgetDepartedFailures(nodes []inventory.Node) error {
	failures, err := DepartedFailures(c.env.opts.Store, nodes)
	if err != nil {
		return err
	}

	return c.forget(failures)
}

// mayHaveAnyMachine reports whether a file could not be read completely. It may be that of a renamed node (I14).
func mayHaveAnyMachine(nodes []inventory.Node) bool {
	return slices.ContainsFunc(nodes, inventory.Node.Damaged)
}

// presentMachines returns the IDs of the machines that the nodes have, or may have.
func presentMachines(s *store.Store, nodes []inventory.Node) (map[string]bool, error) {
	known, err := machines.Load(s)
	if err != nil {
		return nil, err
	}
	present := make(map[string]bool, len(nodes))
	for _, n := range nodes {
		found := known.Find(n, identity.Facts{})
		for _, m := range append(found.Maybe, found.Machine) {
			present[m.ID] = true
		}
	}
	return present, nil
}

// EndDeparted takes the nodes that have left the inventory out of the stopped runs of this site, and ends a run that has
// no work left. Their machines keep their protection and their records, in case they return. It returns the runs of this
// site that stay unfinished and are not active. An error of one run does not hide the others.
func (c *Controller) EndDeparted() (idle []store.Run, failures error) {
	c.beginning.Lock()
	defer c.beginning.Unlock()
	runs, err := c.env.opts.Store.Runs()
	if err != nil {
		return nil, err
	}
	for _, r := range runs {
		c.mu.Lock()
		active := c.running[r.Cluster] != nil
		c.mu.Unlock()
		if active || r.Site != c.env.opts.Site || !r.Finished.IsZero() {
			continue
		}
		departed, over, err := Departed(c.env.opts.Store, r, c.env.current().Nodes)
		if err == nil {
			err = c.forget(departed)
		}
		if err == nil && over {
			err = c.env.opts.Store.FinishRun(r, time.Now())
		}
		if err != nil || !over {
			idle, failures = append(idle, r), errors.Join(failures, err)
		}
	}
	return idle, failures
}

func (c *Controller) forget(departed []store.Node) error {
	if len(departed) == 0 {
		return nil
	}
	all, err := c.env.opts.Store.Machines()
	if err != nil {
		return err
	}
	for _, record := range departed {
		var m store.Machine // a node that was left alone has none
		if i := slices.IndexFunc(all, func(m store.Machine) bool { return m.ID == record.Machine }); i >= 0 {
			m = all[i]
			m.Left = &record
		}
		event := store.Event{
			Time: time.Now().UTC(), Run: record.Run, Cluster: record.Cluster, Node: record.Name, State: string(lifecycle.Pending), Previous: record.State,
			Message: "removed from the inventory, so it is no longer part of its run",
		}
		if err := c.env.opts.Store.Forget(record.Cluster, record.Name, event, m); err != nil {
			return err
		}
		c.env.publish(event)
	}
	return nil
}
