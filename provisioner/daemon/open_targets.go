package daemon

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file ties an open job to the machines that it was ordered to wipe (I11).

// identifyTarget returns the machine behind a name.
func identifyTarget(known *machines.Known, nodes []inventory.Node, name string) (target record.Target, err error) {
	var machine store.Machine
	if i := slices.IndexFunc(nodes, func(n inventory.Node) bool { return n.Name == name }); i >= 0 {
		machine = known.Find(nodes[i], identity.Facts{}).Machine
	}
	target.Node = name
	target.Machine, err = json.Marshal(machine)
	return target, err
}

// findTarget returns the present name of a machine. Without an inventory, the stored name counts.
func findTarget(g source.Generation, cluster string, target record.Target) (name string, isListed bool) {
	if g.Tree == nil {
		return target.Node, true
	}
	var ordered store.Machine
	if json.Unmarshal(target.Machine, &ordered) != nil {
		return "", false
	}
	matching := slices.DeleteFunc(nodesIn(g, cluster), func(n inventory.Node) bool { return !isMachine(n, ordered) })
	switch {
	case slices.ContainsFunc(matching, func(n inventory.Node) bool { return n.Name == target.Node }):
		return target.Node, true
	case len(matching) == 1:
		return matching[0].Name, true
	}
	return "", false
}

func isMachine(n inventory.Node, m store.Machine) bool {
	return !machines.New([]store.Machine{m}, nil).Find(n, identity.Facts{}).New
}

// hasSameMachine reports whether two removals or wipes are of one machine, which may have been renamed between them.
func hasSameMachine(a, b record.OpenJob) bool {
	id := readMachineID(a)

	return id != "" && id == readMachineID(b)
}

// readMachineID returns "" for a job whose machine is unknown.
func readMachineID(j record.OpenJob) string {
	var m store.Machine
	if len(j.Targets) == 0 || json.Unmarshal(j.Targets[0].Machine, &m) != nil {
		return ""
	}

	return m.ID
}

// findNodeOrder returns the open removal or wipe of a node, or the zero value.
func (oj *openJobs) findNodeOrder(cluster, kind, node string) (record.OpenJob, error) {
	c, err := oj.readRecord(cluster)
	i := slices.IndexFunc(c.Open, func(j record.OpenJob) bool { return j.Kind == kind && j.Nodes == node })
	if i < 0 {
		return record.OpenJob{}, err
	}
	return c.Open[i], err
}

// chooseTarget returns the machine for the removal or the wipe of a node. One that is open keeps its machine.
func (oj *openJobs) chooseTarget(g source.Generation, cluster, kind, node string) (record.Target, error) {
	nodes := nodesIn(g, cluster)
	if len(nodes) == 0 { // the job reports the unknown cluster
		return record.Target{}, nil
	}
	open, err := oj.findNodeOrder(cluster, kind, node)
	if err != nil {
		return record.Target{}, err
	}
	if len(open.Targets) > 0 && open.Targets[0].Machine != nil {
		return open.Targets[0], refuseOtherMachine(cluster, open, nodes)
	}
	known, err := machines.Load(oj.opts.Store)
	if err != nil {
		return record.Target{}, err
	}
	return identifyTarget(known, nodes, node)
}

// refuseOtherMachine lets an open removal or wipe continue only while its node's name means the same machine.
func refuseOtherMachine(cluster string, open record.OpenJob, nodes []inventory.Node) error {
	var ordered store.Machine
	if err := json.Unmarshal(open.Targets[0].Machine, &ordered); err != nil {
		return err
	}
	named := slices.IndexFunc(nodes, func(n inventory.Node) bool { return n.Name == open.Nodes })
	renamed := slices.IndexFunc(nodes, func(n inventory.Node) bool { return isMachine(n, ordered) })
	var change string
	switch {
	case named >= 0 && isMachine(nodes[named], ordered):
		return nil
	case named >= 0:
		change = "has changed, and may now describe another machine"
	case renamed >= 0:
		change = "was renamed to " + nodes[renamed].Name
	case open.Kind == record.KindRemoval: // a removal needs no file
		return nil
	default:
		change = "was deleted"
	}
	return &api.Error{
		Code:    api.CodePlanChanged,
		Message: fmt.Sprintf("refused, and nothing was touched: since the %s of %s began, its file %s", open.Kind, open.Nodes, change),
		Hint:    fmt.Sprintf("revert that change, or give up the %s with `%s`", open.Kind, kinds.GiveUpCommand(cluster, open.Run)),
	}
}

// refuseOtherRemoval keeps a forgotten flag from changing what an unfinished removal does to the disks (I16). A dead node's
// disks are out of reach anyway.
func (oj *openJobs) refuseOtherRemoval(r api.RemovalRequest) error {
	open, err := oj.findNodeOrder(r.Cluster, record.KindRemoval, r.Node)
	if err != nil || open.Request == nil || r.Dead {
		return err
	}
	var ordered api.RemovalRequest
	if err := json.Unmarshal(open.Request, &ordered); err != nil {
		return err
	}
	var missing []string
	if ordered.ToMaintenance && !r.ToMaintenance {
		missing = append(missing, "--to-maintenance")
	}
	if ordered.WipeDataDisks != "" && r.WipeDataDisks == "" {
		missing = append(missing, "--wipe-data-disks="+ordered.WipeDataDisks)
	}
	if len(missing) == 0 {
		return nil
	}
	return &api.Error{
		Code:    api.CodePlanChanged,
		Message: "refused, and nothing was touched: the unfinished removal of " + r.Node + " has flags that this command lacks",
		Hint:    fmt.Sprintf("add %s, or first give it up with `%s`", strings.Join(missing, " "), kinds.GiveUpCommand(r.Cluster, open.Run)),
	}
}

// describeNodeOrder returns the entry of a removal or a wipe.
func describeNodeOrder[R api.RemovalRequest | api.WipeRequest](kind string, target record.Target, request R, command string) (record.OpenJob, bool, error) {
	text, err := json.Marshal(request)
	return record.OpenJob{Kind: kind, Nodes: target.Node, Targets: []record.Target{target}, Request: text, Command: command}, true, err
}

// closeWhenDone leaves a removal or a wipe open after any error.
func closeWhenDone(c *record.Cluster, id string, end ending) {
	c.CloseJobs(func(j record.OpenJob) bool { return j.Run == id && end.err == nil })
}
