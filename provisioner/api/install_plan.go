package api

import (
	"slices"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// PlanEtcd is the bootstrap of an empty etcd. The run still has to prove that no control plane has one.
type PlanEtcd struct {
	Reason string `json:"reason"`
	// DataLoss means that the cluster has had an etcd, whose data the new one will not have.
	DataLoss bool `json:"dataLoss,omitempty"`
}

// PlanOutlet is the outlet of a node with a power driver. A plan runs no command, so it does not know the power state.
type PlanOutlet struct {
	// Name is the driver with its parameters.
	Name string `json:"name"`
	// Cuts means that the run power cycles the outlet if it is on, because it has been shown to feed the machine.
	Cuts bool `json:"cuts"`
}

// Action is what a run would do with a node.
type Action string

// The actions.
const (
	ActionInstall   Action = "install"   // arm, power cycle, boot and confirm it
	ActionResume    Action = "resume"    // continue an interrupted run, and do not repeat its power cycle
	ActionConfigure Action = "configure" // it is in maintenance and confirmed, and gets its machine config or a wipe of its data disks without a power cycle
	ActionFollow    Action = "follow"    // it has this cluster's config; the run waits for it, and sends a changed config if it has never been Ready
	ActionDone      Action = "done"      // it is confirmed and already where the run would take it
	ActionSkip      Action = "skip"      // it is not part of the run
	ActionHold      Action = "hold"      // it is left alone for safety (I1, I2)
	ActionFail      Action = "fail"      // it cannot be installed until a person corrects something
)

// Plan is what an installation would do.
type Plan struct {
	Cluster string `json:"cluster"`
	// Resumes is the unfinished run that this plan continues. It is empty for a new run.
	Resumes string     `json:"resumes,omitempty"`
	Nodes   []PlanNode `json:"nodes"`
	// NewState means that the state knows no machine, so it cannot tell which ones are installed.
	NewState bool `json:"newState,omitempty"`
	// Etcd is nil unless the run may bootstrap etcd.
	Etcd *PlanEtcd `json:"etcd,omitempty"`
	// Bootstrap are the cluster's bootstrap steps. It is empty if none is due and the state knows nothing about them.
	Bootstrap []PlanStep `json:"bootstrap,omitempty"`
	// BootstrapConflicts are only searched for a request for bootstrap steps.
	BootstrapConflicts []StepConflict `json:"bootstrapConflicts,omitempty"`
}

// PlanNode is what an installation would do with one node, and why.
type PlanNode struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	Action  Action `json:"action"`
	// Until is how far the run takes the node.
	Until  Goal   `json:"until,omitempty"`
	Reason string `json:"reason"`
	Hint   string `json:"hint,omitempty"`
	Cause  Cause  `json:"cause,omitempty"`
	// Was is the previous name of the machine, as cluster/name. It is empty if the name has not
	// changed.
	Was string `json:"was,omitempty"`

	BMC          string         `json:"bmc,omitempty"`
	Vendor       string         `json:"vendor,omitempty"`
	Model        string         `json:"model,omitempty"`
	Power        string         `json:"power,omitempty"`
	IdentifiedBy identity.Key   `json:"identifiedBy,omitempty"`
	Facts        identity.Facts `json:"facts,omitzero"`
	TalosVersion string         `json:"talosVersion,omitempty"`
	SchematicID  string         `json:"schematicID,omitempty"`
	Arch         string         `json:"arch,omitempty"`
	SecureBoot   bool           `json:"secureBoot,omitempty"` // boots the signed image
	KernelArgs   string         `json:"kernelArgs,omitempty"`
	// Reinstall means that the node was named with --reinstall. A configured Talos on it is wiped
	// (I2).
	Reinstall bool `json:"reinstall,omitempty"`
	// MayBeInUse means that the run would power cycle a machine that is on, silent and unknown. First marks
	// the one of these that is tried before the others.
	MayBeInUse bool `json:"mayBeInUse,omitempty"`
	First      bool `json:"first,omitempty"`
	// Manual means that the node has no BMC. To install it, the run asks a person to switch it on, unless it has an Outlet.
	Manual bool `json:"manual,omitempty"`
	// Outlet is nil unless a power driver would switch the machine.
	Outlet *PlanOutlet `json:"outlet,omitempty"`
	// Destroys names each disk and volume that the run would wipe, as far as it can be known (I16).
	Destroys []string `json:"destroys,omitempty"`
	// DataWipe has the data disks among them. It is nil if the run keeps them.
	DataWipe *store.DataWipe `json:"wipeDataDisks,omitempty"`
	// InstallDisk describes the disk that Talos would be installed on. It is empty if the machine's disks are unknown.
	InstallDisk string `json:"installDisk,omitempty"`
	// Lacks names the values without which a new node stops in maintenance.
	Lacks []string `json:"lacks,omitempty"`
	// Warnings say what could not be checked, and what else the run would change.
	Warnings []string `json:"warnings,omitempty"`
	// Uncompared names the secret without which the node was planned, so its machine config is unknown.
	Uncompared string `json:"uncompared,omitempty"`
}

// Count returns how many nodes have one of the actions.
func (p Plan) Count(actions ...Action) int {
	count := 0
	for _, n := range p.Nodes {
		if slices.Contains(actions, n.Action) {
			count++
		}
	}
	return count
}

// ByBMCAddress means that only the address of its BMC identifies a machine. Nothing was known to
// compare with what the BMC reported.
const ByBMCAddress identity.Key = "BMC address only"

// OnByAddressOnly reports whether a run would power cycle a machine that is on and that only the
// address of its BMC identifies. With one wrong digit in this address, it would be another server.
func (p PlanNode) OnByAddressOnly() bool {
	return p.Action == ActionInstall && p.Power == string(bmc.On) && p.IdentifiedBy == ByBMCAddress
}

// StepAction is what a run would do with a bootstrap step.
type StepAction string

// The actions for a step.
const (
	StepRun  StepAction = "run"  // the run carries it out
	StepDone StepAction = "done" // it has run
	StepSkip StepAction = "skip" // it is not done, and not part of the run
	StepFail StepAction = "fail" // it is part of the run, and a person must correct something first
)

// PlanStep is what a run would do with one bootstrap step, and why.
type PlanStep struct {
	Name   string     `json:"name"`
	Action StepAction `json:"action"`
	Does   string     `json:"does"`
	Reason string     `json:"reason"`
}

// StepConflict is a set of fields that another field manager owns, and that a bootstrap step would change or remove.
type StepConflict struct {
	Step    string   `json:"step"`
	Object  string   `json:"object"`
	Manager string   `json:"manager"`
	Fields  []string `json:"fields"`
}
