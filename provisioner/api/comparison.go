package api

import (
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// Comparison says how the running nodes of a cluster differ from the inventory.
type Comparison struct {
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	// Nodes is how many running nodes were compared.
	Nodes int `json:"nodes"`
	// Rollouts close the differences, in this order.
	Rollouts []Rollout `json:"rollouts"`
	// Unknown says what could not be compared, and why.
	Unknown []string `json:"unknown,omitempty"`
	// Running are the nodes that said what they run.
	Running []RunningNode `json:"running,omitempty"`
	// Pending are the nodes that have config keys without an effect yet. They are no difference.
	Pending []PendingNode `json:"pending,omitempty"`
	// Unmanaged are drift that no rollout closes.
	Unmanaged []UnmanagedMember `json:"unmanaged,omitempty"`
}

// NodeSelection has the values of --node, --selector and --exclude. The zero value selects all nodes of a cluster.
type NodeSelection struct{ Nodes, Selector, Exclude string }

// UnmanagedMember is a Node or an etcd member that has no file in the inventory. It is never removed automatically.
type UnmanagedMember struct {
	Name string `json:"name"`
	// Role is controlplane or worker.
	Role    string `json:"role"`
	Address string `json:"address,omitempty"`
	// Command removes it from the cluster. Note says why it is not a plain `provision remove`.
	Command string `json:"command"`
	Note    string `json:"note,omitempty"`
	// Uncertain means that a file with errors may be its own. Command then only shows those errors.
	Uncertain bool `json:"uncertain,omitempty"`
	// MovedTo is the cluster that has its file now, or "".
	MovedTo string `json:"movedTo,omitempty"`
	// PowerOn is set if its file may have moved and its machine is silent. It comes before Command, because only the running
	// machine shows which cluster it is in.
	PowerOn string `json:"powerOn,omitempty"`
	// Release is set if an operator holds its machine. It comes before Command, which the hold refuses.
	Release string `json:"release,omitempty"`
}

// Text says what is wrong, and begins with the member's name.
func (m UnmanagedMember) Text() string {
	if m.MovedTo != "" {
		return m.Name + " (" + m.Role + ") is still a member of the cluster, but its file has moved to " + m.MovedTo
	}
	return strings.TrimSuffix(m.Name+" ("+m.Role+") is a member of the cluster, but has no file in the inventory; "+m.Note, "; ")
}

// Remedy names both ways to end the drift.
func (m UnmanagedMember) Remedy() string {
	if m.Uncertain {
		return "fix the errors that `" + m.Command + "` shows"
	}
	if m.PowerOn != "" {
		return "power it on with `" + m.PowerOn + "`; if it will not come back, remove it with `" + m.Command + "`"
	}
	if m.Release != "" {
		return "restore its file, or end its hold with `" + m.Release + "` and remove it with `" + m.Command + "`"
	}
	return "restore its file, or remove it with `" + m.Command + "`"
}

// PendingNode is a node with its pending keys.
type PendingNode struct {
	Node string            `json:"node"`
	Keys []compare.Pending `json:"keys"`
}

// RunningNode is what a node ran when it was compared.
type RunningNode struct {
	Node         string `json:"node"`
	Role         string `json:"role,omitempty"`
	TalosVersion string `json:"talosVersion,omitempty"`
	// KubernetesVersion is only known if the inventory names one.
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// Partial means that not everything of the node could be compared.
	Partial bool `json:"partial,omitempty"`
}

// Rollout is a change that running nodes need.
type Rollout struct {
	// Kind is talos, kubernetes or config.
	Kind string `json:"kind"`
	// Target is the version that the nodes will run.
	Target string `json:"target,omitempty"`
	// RotationPass is accept, use or drop if the configs differ by that pass of a rotation of secrets.
	RotationPass string `json:"rotationPass,omitempty"`
	// Nodes are those that differ.
	Nodes []RolloutNode `json:"nodes"`
	// Selection names the nodes that are to run Target, unless those are all.
	Selection string `json:"selection,omitempty"`
	Reboots   int    `json:"reboots,omitempty"`
	// EstimatedMinutes assumes five minutes for a reboot.
	EstimatedMinutes int `json:"estimatedMinutes,omitempty"`
	// Automatic means that the daemon's settings let it begin this rollout by itself.
	Automatic bool `json:"automatic,omitempty"`
	// Untested means that this is the first upgrade to a version that is newer than this program. No daemon begins it.
	Untested bool `json:"untested,omitempty"`
	// Snapshot is the folder that gets a snapshot of etcd.
	Snapshot string `json:"snapshot,omitempty"`
	// Opens is when the next maintenance window opens, if none is open.
	Opens time.Time `json:"opens,omitzero"`
	// Notes name what else changes or goes, such as manifests.
	Notes []string `json:"notes,omitempty"`
	// Obstacles keep the rollout or a node from beginning. Each has its remedy.
	Obstacles []string `json:"obstacles,omitempty"`
	// Findings are the same for programs.
	Findings []Obstacle `json:"findings,omitempty"`
}

// Obstacle is a finding that blocks a rollout or some of its nodes.
type Obstacle struct {
	Code  string   `json:"code"`
	Nodes []string `json:"nodes,omitempty"`
	// Text says what was found, and begins with the first nodes. Hint is the remedy.
	Text string `json:"text"`
	Hint string `json:"hint,omitempty"`
	// LeavesOut means that it only keeps its Nodes out of the rollout, which goes ahead on the others.
	LeavesOut bool `json:"leavesOut,omitempty"`
}

// RolloutNode is a node that differs from the inventory.
type RolloutNode struct {
	Node string `json:"node"`
	// Change says what differs, for people.
	Change  string `json:"change"`
	Reboots int    `json:"reboots,omitempty"`
	// Schematic says how its schematic changes, if it does.
	Schematic *schematic.Diff `json:"schematic,omitempty"`
}
