// Package approval has the plan that a person, or the daemon's policy, has approved for a job, and the one function that
// authorizes an irreversible step against it (I18). The plan is stored with the job, so its JSON is stable.
package approval

import (
	"slices"
	"time"
)

// Plan is what a job may do.
type Plan struct {
	// Target is the version that a rollout leads to. It is empty for other jobs.
	Target   string    `json:"target,omitempty"`
	Machines []Machine `json:"machines"`
	// Accepted are the risks that a person has accepted by a flag.
	Accepted []Risk `json:"accepted,omitempty"`
	// Granted are the risks that the inventory allowed. A commit can revoke them.
	Granted []Risk `json:"granted,omitempty"`
	// Degraded has the faults of replicated storage that a person has accepted, each with its extent.
	Degraded map[string]int `json:"degraded,omitempty"`
	// Etcd is nil unless a run may bootstrap an empty etcd.
	Etcd *EtcdBootstrap `json:"etcd,omitempty"`
	// Bootstrap are the bootstrap steps that a run may carry out.
	Bootstrap []BootstrapStep `json:"bootstrap,omitempty"`
}

// EtcdBootstrap allows one bootstrap (I15).
type EtcdBootstrap struct {
	// Replaces is the EtcdSince of the cluster's record at the approval.
	Replaces time.Time `json:"replaces,omitzero"`
	// DataLoss means that an operator has given up the data of an earlier etcd.
	DataLoss bool `json:"dataLoss,omitempty"`
}

// Allows is false without an approval, and if the cluster has got another etcd since.
func (b *EtcdBootstrap) Allows(etcdSince time.Time) bool {
	return b != nil && b.Replaces.Equal(etcdSince)
}

// BootstrapStep is a step as it was when it was approved.
type BootstrapStep struct {
	Name   string `json:"name"`
	Digest string `json:"digest"`
	// Requested means that a person has asked for the step itself, and not for an installation.
	Requested bool `json:"requested,omitempty"`
}

// Machine is what a job may do to one machine.
type Machine struct {
	// Node is its name at the time of the approval.
	Node string `json:"node"`
	// ID identifies the machine under any name (I11). It is empty if nothing did.
	ID      string   `json:"id,omitempty"`
	Changes []Change `json:"changes"`
	// Target is its own part of the target, such as a schematic or the digest of a machine config.
	Target string `json:"target,omitempty"`
	// Losses are what all steps of the job together destroy on it (I16).
	Losses []Loss `json:"losses,omitempty"`
}

// Change is a kind of change to a machine. A rollout also uses the name of its kind.
type Change string

// The changes that are not the name of a kind of rollout.
const (
	Install   Change = "install"
	Reinstall Change = "reinstall"
	Reboot    Change = "reboot"
	// WipeData wipes the data disks among the losses.
	WipeData Change = "wipe of data disks"
	// Repair allows a change although the cluster is unhealthy.
	Repair Change = "repair"
	// QuorumRepair allows a config without a reboot on a control plane that etcd may need, because etcd had no leader.
	QuorumRepair Change = "repair of the quorum"
)

// Risk is something that needs a permission of its own. Its value is the name of the flag that accepts it.
type Risk string

// The risks.
const (
	DataLoss      Risk = "accept-data-loss"
	OutsideWindow Risk = "outside-window"
	SingleNode    Risk = "single-node"
	NoDrain       Risk = "no-drain"
	NoHealth      Risk = "no-health"
	NoSnapshot    Risk = "no-snapshot"
	Downgrade     Risk = "downgrade"
	EvictBarePods Risk = "evict-bare-pods"
	BMCRescue     Risk = "bmc-rescue"
	PowerCycle    Risk = "power-cycle"
	Prune         Risk = "manifests prune"
	// DegradedStorage accepts the faults that there are at the approval, and no later ones.
	DegradedStorage Risk = "accept-degraded-storage"
)

// Find returns the entry of a machine. The name only counts if one of the two has no ID.
func (p Plan) Find(node, id string) (Machine, bool) {
	i := slices.IndexFunc(p.Machines, func(m Machine) bool { return id != "" && m.ID == id && m.Node == node })
	if i < 0 {
		i = slices.IndexFunc(p.Machines, func(m Machine) bool {
			if m.ID == "" || id == "" {
				return m.Node == node
			}
			return m.ID == id
		})
	}
	if i < 0 {
		return Machine{}, false
	}
	return p.Machines[i], true
}
