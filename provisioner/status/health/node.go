package health

import (
	"fmt"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Node has what a node runs, and how that differs from the inventory.
type Node struct {
	Node            string   `json:"node"`
	Host            string   `json:"host,omitempty"`
	Role            string   `json:"role,omitempty"`
	Version         string   `json:"talosVersion,omitempty"`
	WantedVersion   string   `json:"wantedTalosVersion,omitempty"`
	Schematic       string   `json:"schematic,omitempty"`
	WantedSchematic string   `json:"wantedSchematic,omitempty"`
	Stage           string   `json:"stage,omitempty"`
	Ready           bool     `json:"ready"`
	Kubernetes      string   `json:"kubernetes,omitempty"` // Ready, NotReady, or "" if Kubernetes does not know the node
	Problems        []string `json:"problems,omitempty"`   // what is unhealthy, or differs from the inventory
	// Drift has those of the Problems that are differences from the inventory.
	Drift []string `json:"drift,omitempty"`
	// Config is how its machine config differs. It is missing if the inventory has none.
	Config *ConfigDiff `json:"config,omitempty"`
}

// describe notes what a node reports, and the findings about it.
func (h *Node) describe(n verdict.Node, found []verdict.Finding) {
	seen := n.Talos
	h.Role, h.Version, h.Schematic, h.Stage, h.Ready = seen.Role, seen.Version, seen.Schematic, seen.Stage, seen.Ready
	switch ready := n.Object != nil && n.Object.Ready || n.Object == nil && seen.Kubernetes.Ready; {
	case ready && seen.Kubernetes.Unschedulable:
		h.Kubernetes = "Ready,SchedulingDisabled"
	case ready:
		h.Kubernetes = "Ready"
	case n.Object != nil, seen.Kubernetes.Registered:
		h.Kubernetes = "NotReady"
	}
	for _, f := range found {
		if f.Node == n.Name && f.Status != verdict.Healthy && f.Code != verdict.WrongMachine { // compare notes that as drift
			h.Problems = append(h.Problems, f.Text)
		}
	}
}

// compareMachine notes how a node that has answered differs from the inventory.
func (h *Node) compareMachine(n member) {
	m := n.machine
	h.compare(n, m.Running)
	switch {
	case m.Conflict != "" && len(h.Drift) == 0:
		h.drift("%s", m.Conflict)
	case m.RunsConfig() && n.IP != "":
		h.differ("address", m.Host, n.IP)
	}
}

func (h *Node) compare(n member, seen talos.Running) {
	if key, same, why := identity.Compare([]identity.Facts{n.Facts()}, seen.Facts); key != "" && !same {
		h.drift("another machine has this address: %s", why)
	}
	h.differ("Talos", seen.Version, n.TalosVersion)
	if machines.RunsFromNetwork(seen) {
		h.drift("%s", machines.NotFromDisk)
	}
	if seen.Schematic != n.SchematicID {
		h.differ("schematic", ShortSchematic(seen.Schematic), ShortSchematic(n.SchematicID))
	}
	h.differ("hostname", seen.Hostname, n.Name)
	h.differ("role", seen.Role, n.role)
}

func (h *Node) drift(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	h.Problems, h.Drift = append(h.Problems, text), append(h.Drift, text)
}

// differ notes a difference if both values are known.
func (h *Node) differ(what, is, wanted string) {
	if is != "" && wanted != "" && is != wanted {
		h.drift("%s %s, not %s", what, is, wanted)
	}
}

// unreachable returns the reason why a node tells nothing about itself.
func unreachable(seen talos.Running) string {
	switch {
	case seen.State == talos.Maintenance:
		return "in maintenance mode: it has no machine config"
	case seen.WrongPKI:
		return "it belongs to another cluster: it does not accept the talosconfig"
	case seen.Err != nil:
		return seen.Err.Error()
	}
	return "unreachable"
}

// ShortSchematic returns the first characters of a schematic, by which people tell them apart.
func ShortSchematic(schematic string) string {
	const digits = 8
	return wording.Clip(schematic, digits)
}
