package rollout

import (
	"cmp"
	"slices"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// The roles of nodes, as Talos names them.
const (
	ControlPlane = "controlplane"
	Worker       = "worker"
)

// Member is a node of the cluster, as the inventory describes it.
type Member struct {
	Name string
	// Host is the address of its Talos API.
	Host string
	// Schematic is the schematic to upgrade to. Empty keeps the one that runs.
	Schematic string
	// SchematicContent is what Schematic consists of, or nil if only its ID is known.
	SchematicContent *schematic.Schematic
	// Registry is where the node pulls its installers from. Empty means Options.Registry.
	Registry string
	// SecureBoot is true if the node boots the signed image.
	SecureBoot bool
	// Chassis identifies the chassis. Two nodes of one chassis are never upgraded at the same time. Empty means
	// that the node shares none.
	Chassis string
	// Labels are those that the user gave the node.
	Labels map[string]string
	// Access is the talosconfig of the node, or nil if it is unknown.
	Access *talos.Access
	// Held says who holds the machine, since when, and why. It is empty if nobody does.
	Held string
	// HeldHint replaces the advice to release it, if a release would not help.
	HeldHint string
	// Installed is true if the state knows that its machine has had a config of this cluster.
	Installed bool
	// Installing is true if the node has not been seen Ready since its installation.
	Installing bool
	// Fallback is nil unless the node has installed an upgrade of Talos that was never confirmed. FallbackHint is then the
	// remedy if it does not respond.
	Fallback     *record.Fallback
	FallbackHint string
	// Boot is the last one that a job has seen.
	Boot record.LastBoot
}

// HeldFinding says why a member with Held is left alone.
func (m Member) HeldFinding() finding.Finding {
	f := finding.Find(finding.CodeHeld, m.Name, "%s", m.Held)
	f.Hint = cmp.Or(m.HeldHint, f.Hint)
	return f
}

// Machine is a node, and what a survey found out about it.
type Machine struct {
	Member
	Running    talos.Running
	Details    talos.Details
	DetailsErr error
	// Kubernetes is its Node object, or nil if there is none.
	Kubernetes *workloads.KubernetesNode
	// Budgets are the pods of the node that cannot be evicted now, with the reasons. Unevictable are those of them that
	// neither a cordon nor waiting will set free, such as pods without a controller.
	Budgets, Unevictable []string
	// Last is the record of the node in the unfinished run, or zero. InFlight is true while this run has a task of the
	// node unfinished. The node may then be unavailable, which is no finding.
	Last     Record
	InFlight bool
	// Drift is only filled in for a change of machine configs.
	Drift Drift
	// ServesAPI is true if we reach the Kubernetes API at this node.
	ServesAPI bool

	leftOut, holdsVIP, repair bool
	relieves                  bool                // its task makes room in an etcd that has raised NOSPACE
	repairsQuorum             bool                // its task needs no reboot, and was planned while etcd had no leader
	recovers                  bool                // its task boots it from the network, because an upgrade has lost it
	orderNote                 record.InstallOrder // its note in the orderLog
	staticPods                versions.Images     // of a control plane, in an upgrade of Talos
}

// version returns the version that runs, or false if the node does not report one.
func (m Machine) version() (release.Version, bool) {
	v, err := release.ParseVersion(m.Running.Version)
	return v, err == nil
}

// Survey describes a cluster at one moment.
type Survey struct {
	Machines []Machine
	Etcd     verdict.Etcd
	// Kubernetes is the version of the API server. KubernetesErr says why the API did not answer.
	Kubernetes    string
	KubernetesErr error
	// Strangers are Node objects that belong to none of the machines.
	Strangers []workloads.KubernetesNode

	// firstRole must finish a change of the cluster's secrets before the other role begins. It is empty for other changes.
	firstRole string
	// unfiltered has all machines, if a kind has dropped some from Machines.
	unfiltered []Machine
}

// controlPlanes names the control planes. All of them should be members of etcd.
func (s Survey) controlPlanes() []string {
	var names []string
	for _, m := range s.Machines {
		if m.Running.Role == ControlPlane {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}
