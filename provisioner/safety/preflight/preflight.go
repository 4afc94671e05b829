// Package preflight decides whether a machine may be switched off, armed or wiped. The decision is a
// pure function of what was observed, the action, and what the person has allowed. Everything that does
// such a thing needs its permit (I12, I15).
package preflight

import (
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// Action is what is to be done with a machine.
type Action uint

// The actions. Each is one bit, so that a rule can name several.
const (
	// Adopt works with a node, and neither switches nor wipes its machine.
	Adopt Action = 1 << iota
	// Install boots a machine without an installation from the network.
	Install
	// Reinstall boots a machine from the network in order to wipe it.
	Reinstall
	// Wipe tells a machine that has booted from the network to wipe its system disk.
	Wipe
	// Sweep wipes the old system volumes of a machine in maintenance.
	Sweep
	// Configure lets a machine in maintenance write Talos to its install disk.
	Configure
	// Bootstrap begins a new etcd on a control plane.
	Bootstrap
	// Reboot power cycles a node of an upgrade, and keeps its disks.
	Reboot
	// Remove takes a node out of its cluster.
	Remove
	// Manual is an order that a person gives to a BMC.
	Manual
	// Reset takes a node out of its cluster, wipes only its system volumes, and leaves it in maintenance mode.
	Reset
	// WipeData wipes data disks of a machine that runs a config, or is in maintenance.
	WipeData
	// Restore wipes the partition with etcd's data, and keeps the node's config.
	Restore
	// Start lets a machine run what is on its disk. It is combined with the action that leads to that.
	Start
)

// Consent is what the person has allowed.
type Consent struct {
	// Installation identifies the installation that may be wiped. It is empty if none was identified when the
	// person was asked.
	Installation string
	// Volumes are the names of the user's volumes that may be lost.
	Volumes []string
	// Command returns the job's command with another list of Volumes, for a refusal. It may be nil.
	Command func(volumes []string) string
	// NoWipeCommand is the command that boots a silent machine without a wipe. It is empty if that is not possible.
	NoWipeCommand string
	// Others are the other Nodes that the job wipes.
	Others Others
	// Shown means that a confirmed plan shows what is on the install disk of a new machine.
	Shown bool
	// WithoutKubernetes allows going on if Kubernetes cannot say where its claims are. Skipping a drain does not give that consent.
	WithoutKubernetes bool
	// NoWipe means that a reinstallation only goes on if the machine turns out to have no installation.
	NoWipe bool
	// OtherDisks allows wiping old system volumes on other disks than the system disk.
	OtherDisks bool
	// DataLoss accepts that the data of the cluster may be lost (I13).
	DataLoss bool
	// InUse allows switching off a machine that may be in use.
	InUse bool
	// Held allows an order to a machine that is on hold, or may be.
	Held bool
	// Dead says that the node will not come back.
	Dead bool
	// Begun means that this work has changed the machine already, so that its silence is expected.
	Begun bool
	// Data are the data disks that may be wiped.
	Data DataWipe
}

// Code is the class of a refusal. A removal shows it, so the values never change.
type Code string

// The codes.
const (
	CodeHeld         Code = "held"
	CodeWrongMachine Code = "wrong-machine"
	CodeBMC          Code = "bmc-silent"
	CodeInstalled    Code = "installed"
	CodeInUse        Code = "in-use"
	CodeVolumes      Code = "volumes"
	CodeSingleNode   Code = "single-node"
	CodeEtcdTwo      Code = "etcd-two-members"
	CodeEtcd         Code = "etcd"
	CodeUnreachable  Code = "unreachable"
	CodeAlive        Code = "alive"
	CodeWrongCluster Code = "wrong-cluster"
	CodeStaleEtcd    Code = "stale-etcd"
)

// Refusal is a reason against an action, with its remedy.
type Refusal struct {
	Code       Code
	Text, Hint string
}

// Error implements error.
func (r Refusal) Error() string { return r.Text + "; " + r.Hint }

// Check returns the permit for an action, or else all reasons against it, with the gravest first.
func Check(m *observation.Machine, action Action, consent Consent) (Permit, []Refusal) {
	var refusals []Refusal
	for _, r := range rules {
		if r.actions&action == 0 {
			continue
		}
		if text, hint := r.refuses(request{m, action, consent}); text != "" {
			refusals = append(refusals, Refusal{r.code, text, hint})
		}
	}
	if refusals = append(refusals, checkDisks(request{m, action, consent})...); refusals != nil {
		return Permit{}, refusals
	}
	return Permit{machine: m, action: action, consent: consent}, nil
}

// request is what a rule decides about.
type request struct {
	*observation.Machine
	action  Action
	consent Consent
}

// formatCommand returns a command for the request's node, as it stands in a hint.
func (r request) formatCommand(verb advice.Verb) string {
	return verb.Of(r.Node.Cluster, r.Node.Name).Inline()
}

func (r request) accepts(volume string) bool { return slices.Contains(r.consent.Volumes, volume) }
