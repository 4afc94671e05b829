package health

import (
	"fmt"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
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
	// Config is how its machine config differs. It is missing if the inventory has none.
	Config *ConfigDiff `json:"config,omitempty"`
}

// compareMachine notes what was observed of a node.
func (h *Node) compareMachine(n member) {
	m, seen := n.machine, n.machine.Running
	if m.Probe.State != talos.Configured {
		seen = talos.Running{State: m.Probe.State, Err: m.Probe.Err}
	}
	h.compare(n, seen)
	switch stale := m.Stale(); {
	case stale != nil: // the other problems would suggest a power-on
		h.Problems = []string{stale.Text() + ": " + stale.Remedy(n.Cluster, n.Name)}
	case m.Conflict != "" && len(h.Problems) == 0:
		h.add("%s", m.Conflict)
	case m.RunsConfig() && n.IP != "":
		h.differ("address", m.Host, n.IP)
	}
}

// compare notes what a node reports, and how that differs from the inventory.
func (h *Node) compare(n member, seen talos.Running) {
	h.Role, h.Version, h.Schematic, h.Stage, h.Ready = seen.Role, seen.Version, seen.Schematic, seen.Stage, seen.Ready
	if !seen.Reached {
		h.Problems = []string{unreachable(seen)}
		return
	}
	if seen.Kubernetes.Registered {
		h.Kubernetes = "NotReady"
		if seen.Kubernetes.Ready {
			h.Kubernetes = "Ready"
		}
	}
	if key, same, why := identity.Compare([]identity.Facts{n.Facts()}, seen.Facts); key != "" && !same {
		h.add("another machine has this address: %s", why)
	}
	h.differ("Talos", seen.Version, n.TalosVersion)
	if seen.Schematic != n.SchematicID {
		h.differ("schematic", ShortSchematic(seen.Schematic), ShortSchematic(n.SchematicID))
	}
	h.differ("hostname", seen.Hostname, n.Name)
	h.differ("role", seen.Role, n.role)
	switch {
	case seen.Stage != "running":
		h.add("stage %s", seen.Stage)
	case !seen.Ready:
		h.add("not ready: %s", strings.Join(seen.Unmet, ", "))
	}
	switch {
	case seen.Kubernetes.Unregistered: // its machine config says so
	case h.Kubernetes == "":
		h.add("not in Kubernetes")
	case h.Kubernetes != "Ready":
		h.add("not Ready in Kubernetes")
	case seen.Kubernetes.Unschedulable:
		h.Kubernetes = "Ready,SchedulingDisabled"
	}
	if seen.Err != nil {
		h.add("not everything could be read: %v", seen.Err)
	}
}

func (h *Node) add(format string, args ...any) {
	h.Problems = append(h.Problems, fmt.Sprintf(format, args...))
}

// differ notes a difference if both values are known.
func (h *Node) differ(what, is, wanted string) {
	if is != "" && wanted != "" && is != wanted {
		h.add("%s %s, not %s", what, is, wanted)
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
	if len(schematic) <= digits {
		return schematic
	}
	return schematic[:digits] + "…"
}
