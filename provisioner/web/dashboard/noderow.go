package dashboard

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// nodeRow is a node in a table.
type nodeRow struct {
	Cluster, Node string
	Record        *store.Node        // nil if no run has worked on the node
	Inventory     *api.InventoryNode // nil if the node is no longer in the inventory
	Hold          *store.Hold
	Frozen        bool // the node cannot be distinguished from others
	Health        api.NodeHealth
	Sync          api.NodeSync
	machine
	Rollout *api.UpgradeInfo // nil unless Record is from the newest rollout of the cluster
	jobKind string           // of the job that wrote Record
	// ShowCluster is for tables with nodes of several clusters.
	ShowCluster bool
}

// Key returns the id of the row's element.
func (n nodeRow) Key() string { return elementID("n", n.Cluster, n.Node) }

// ID returns the node's name in the fleet, as cluster/name.
func (n nodeRow) ID() string { return n.Cluster + "/" + n.Node }

// record returns the record, or an empty one.
func (n nodeRow) record() *store.Node {
	if n.Record == nil {
		return &store.Node{}
	}
	return n.Record
}

// listed returns the node of the inventory, or an empty one.
func (n nodeRow) listed() *api.InventoryNode { return cmp.Or(n.Inventory, &api.InventoryNode{}) }

// HeldByHold reports whether the node's state only says that it is on hold.
func (n nodeRow) HeldByHold() bool {
	cause := api.Cause(n.record().Cause)
	return n.Hold != nil && groupOf(n.State()) == groupHeld && (cause == api.CauseHeld || cause == "")
}

// State returns the node's last known state, or noState.
func (n nodeRow) State() string { return cmp.Or(n.record().State, noState) }

// Job returns State as people see it.
func (n nodeRow) Job() outcome { return jobState(n.jobKind, n.State(), n.record().Message) }

// Message returns why the node failed, or what it does.
func (n nodeRow) Message() string {
	switch {
	case n.Record != nil:
		return cmp.Or(n.Record.Error, n.Record.Message)
	case n.Inventory != nil && n.Inventory.Install:
		return "marked install: true; no job has worked on it"
	}
	return "no job has worked on it"
}

// Cause returns in a few words why the node failed or is held. Otherwise it is empty.
func (n nodeRow) Cause() string {
	if n.record().Error == "" {
		return ""
	}
	return n.Record.Cause
}

// Advice returns what to do about the cause, or the whole error if there is no advice.
func (n nodeRow) Advice() string { return cmp.Or(n.record().Hint, n.record().Error) }

// Usual returns how long similar machines stay in the state, or nil if that is unknown.
func (n nodeRow) Usual() *store.Usual { return n.record().Usual }

// Late returns whether the node has been in its state for clearly longer than usual.
func (n nodeRow) Late() bool { return n.Usual() != nil && n.Usual().Late }

// Address returns where the node answers, or the address in the inventory.
func (n nodeRow) Address() string {
	if n.Inventory == nil {
		return n.record().Address
	}
	return cmp.Or(n.Health.Address, n.record().Address, n.Inventory.IP)
}

// Since returns when the node entered its state.
func (n nodeRow) Since() time.Time { return n.record().Since }

// Attempts returns how often the run has power cycled the node.
func (n nodeRow) Attempts() int { return n.record().Attempts }

// contains returns whether any name, state or number of the node contains a text in lower case.
func (n nodeRow) contains(text string) bool {
	r := n.record()
	values := []string{n.ID(), n.Job().Text, string(n.Health.Status), n.Health.Message, n.Message(), n.Address(), r.Vendor, r.Model, r.Cause, r.Run, n.Role(), n.talos.Value, n.kubernetes.Value}
	facts := []identity.Facts{r.Facts}
	if i := n.Inventory; i != nil {
		values, facts = append(values, i.BMC, i.IP, i.TalosVersion), append(facts, i.Facts)
		for name, value := range i.Labels {
			values = append(values, name+"="+value)
		}
	}
	for _, f := range facts {
		values = append(append(values, f.Serial, f.BoardSerial, f.ChassisSerial, f.UUID), f.MACs...)
	}
	return slices.ContainsFunc(values, func(s string) bool { return strings.Contains(strings.ToLower(s), text) })
}

func byName(a, b nodeRow) int {
	return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Node, b.Node))
}

// joinNodes returns a row for each node in the inventory or the state, by cluster and name.
func joinNodes(fleet []api.InventoryNode, records []store.Node, holds []store.Hold, collisions []api.Collision) []nodeRow {
	byID := make(map[string]*nodeRow, len(fleet))
	row := func(cluster, node string) *nodeRow {
		id := cluster + "/" + node
		if byID[id] == nil {
			byID[id] = &nodeRow{Cluster: cluster, Node: node}
		}
		return byID[id]
	}
	for i := range fleet {
		row(fleet[i].Cluster, fleet[i].Node).Inventory = &fleet[i]
	}
	for i := range records {
		row(records[i].Cluster, records[i].Name).Record = &records[i]
	}
	for i := range holds {
		row(holds[i].Cluster, holds[i].Node).Hold = &holds[i]
	}
	for _, c := range collisions {
		for _, id := range c.Frozen {
			if n := byID[id]; n != nil {
				n.Frozen = true
			}
		}
	}
	rows := make([]nodeRow, 0, len(byID))
	for _, n := range byID {
		rows = append(rows, *n)
	}
	slices.SortFunc(rows, byName)
	return rows
}
