// Package observation finds out what the machine behind a node is. It gathers what the inventory, the
// state, the BMC, Talos and the cluster's own list of members say, and changes no machine. What it
// cannot find out is a value of its own, and never stands for empty, worker or dead (I14).
package observation

import (
	"errors"
	"reflect"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Answer is the answer to a question that may have none.
type Answer int

// The answers.
const (
	Unknown Answer = iota
	No
	Yes
)

// System is what runs on a machine.
type System int

// The systems.
const (
	// Silent means that no Talos was found on it. It may run anything.
	Silent System = iota
	// Maintenance means that it waits for a machine config.
	Maintenance
	// Configured means that it runs a Talos of its cluster, which has proven to be on this machine.
	Configured
	// Unproven means that a configured Talos answers at one of its addresses, and does not prove on
	// which machine it runs.
	Unproven
)

// Role is what a machine is in its cluster.
type Role string

// The roles, in the words of Talos.
const (
	UnknownRole  Role = ""
	Worker       Role = "worker"
	ControlPlane Role = "controlplane"
)

// These errors say why a BMC has not reported anything.
var (
	ErrNoBMC    = errors.New("no BMC is configured: the inventory has no bmc.address for it")
	ErrNotAsked = errors.New("its BMC was not queried")
)

// Machine is what is known about the machine behind a node at one moment.
type Machine struct {
	Node inventory.Node
	// At is when the observation was complete.
	At time.Time

	// Known is what the state knows about the machine under any name, and Record what the last run
	// stored about it. StateErr says why the state could not be read.
	Known    machines.Found
	Record   store.Node
	StateErr error

	// BMC is the answer of its BMC, if BMCErr is nil. Facts are the newest report of that BMC, which may be
	// an earlier one. Without a BMC, they are what its firmware or its Talos has shown.
	BMC    bmc.Identity
	BMCErr error
	Facts  identity.Facts
	// Conflict says why the machine may not be the node (I1). It is empty if all sources agree.
	Conflict string
	// Anonymous says why the inventory cannot tell a machine without a BMC from all others (I1), or is empty.
	Anonymous string

	System System
	// Host is where Talos answered. For a silent machine, it is the likeliest address, or "".
	Host string
	// Probe is the answer at Host without a certificate, and Running the answer with the cluster's.
	Probe   talos.Observation
	Running talos.Running
	// Listed is whether the cluster lists a member with the node's name or address. The cluster is only
	// asked about a machine that was not found otherwise.
	Listed Answer
	// Membership is only searched for if the machine rejects its cluster's credentials, or is silent and Target.Membership is set.
	Membership Membership
	// Unfinished means that no run would install it, because the inventory lacks its role, address or disk.
	// It is not set for a machine that runs a config.
	Unfinished bool
	// Role is ControlPlane if any source says so.
	Role Role

	// Volumes are those on all disks. They are nil if they are unknown. Of a configured node, they are only
	// read with Target.Loss, and VolumesErr says why that failed.
	Volumes    []talos.Volume
	VolumesErr error
	// SystemDisk is the disk that has Talos. In maintenance, it is the one that the machine config selects,
	// if any disk has a volume. It is empty if it is unknown.
	SystemDisk string
	// Disks, InstallDisk and Declared are set by the plan of a reinstallation: the disks of a configured node, the
	// one that its machine config selects, and the user's volumes that this config declares.
	Disks       []talos.Disk
	InstallDisk string
	Declared    []string
	// Mirror is the array that the machine config selects, with the members that it will have. It is known like
	// InstallDisk, and in maintenance.
	Mirror talos.Disk
	// Usage has its disks with what uses them. Only work that wipes data disks reads it. If it is nil, UsageErr may say why.
	Usage    []talos.DiskUsage
	UsageErr error
	// Claims is nil unless ReadClaims has asked Kubernetes about the machine.
	Claims *Claims
	// Etcd is only read with Target.Loss.
	Etcd Etcd
	// Refusing are the other control planes that refuse the cluster's talosconfig, if none accepts it and neither does
	// the machine. It is only read with Target.Loss.
	Refusing []string
	// Rejoined means that the state has stale etcd data for it, and somebody has wiped and configured it since.
	Rejoined bool
}

// Manual reports whether the machine has no BMC, so that only a person can switch it.
func (m *Machine) Manual() bool { return errors.Is(m.BMCErr, ErrNoBMC) }

// Powered reports whether the machine is switched on.
func (m *Machine) Powered() Answer {
	switch {
	case m.BMCErr != nil:
		return Unknown
	case m.BMC.PowerState == bmc.Off:
		return No
	case m.BMC.PowerState == bmc.On:
		return Yes
	}
	return Unknown
}

// RunsConfig reports whether a configured Talos answers for the machine.
func (m *Machine) RunsConfig() bool { return m.System == Configured || m.System == Unproven }

// TalosDisk returns the disk on which a machine in maintenance has Talos installed, or "". With its partition META, a
// machine config does not run the installer (siderolabs/talos, metaMatch and MachineState.Installed).
func (m *Machine) TalosDisk() string {
	const metaSize = 1 << 20
	for _, v := range m.Volumes {
		if m.System == Maintenance && v.Kind == talos.SystemVolume && v.Name == "META" && v.Size == metaSize {
			return v.Disk
		}
	}
	return ""
}

// Address returns where the node is asked, or "". A machine that runs as another node is not followed
// there.
func (m *Machine) Address() string {
	if m.Conflict != "" || m.Node.IP != "" && m.System != Configured {
		return m.Node.IP
	}
	return m.Host
}

// MayBeInUse reports whether nothing tells what a machine does that may be switched on.
func (m *Machine) MayBeInUse() bool {
	return m.System == Silent && m.Powered() != No && m.Known.Installed() == "" && !m.failedToBoot()
}

// failedToBoot reports whether the machine is on because a run switched it on, when it was known to be
// unused, and has never answered since. Without a BMC, nobody knows what it has booted meanwhile.
func (m *Machine) failedToBoot() bool {
	r := m.Record
	return !m.Manual() && r.Attempts > 0 && !r.MayBeInUse && !r.SeenInMaintenance
}

// Member reports whether the node belongs to its cluster. It does unless it was removed, or is in another one, or the
// inventory does not want it installed, or not yet, and everything confirms that it is not. A cluster may
// have no list of members. An unfinished node without an ip is then taken for new.
func (m *Machine) Member() bool {
	switch {
	case m.InOtherCluster():
		return false
	case m.RunsConfig():
		return true
	case !m.Known.Removed.IsZero():
		return false
	case m.Node.Install && !m.Unfinished, m.Known.Installed() != "", m.Probe.State == talos.Configured:
		return true
	case m.Unfinished && m.Node.IP == "" && m.Listed != Yes:
		return false
	}
	return m.System != Maintenance && m.Listed != No
}

// Note stores that the machines with a configured Talos are installed, whoever did that. The next time
// they may be silent, or have another name or address (I2, I11). by is the run that has met them.
func Note(s *store.Store, by string, observed ...*Machine) error {
	known, err := machines.Load(s)
	if err != nil {
		return err
	}
	var changed []store.Machine
	for _, m := range observed {
		facts := m.bestFacts()
		// With a conflict, a Talos without proof may run on another machine.
		if !m.RunsConfig() || facts.Empty() || m.Conflict != "" && m.System != Configured {
			continue
		}
		found := known.Find(m.Node, facts)
		if m.Rejoined {
			if err := found.EndStale(s); err != nil {
				return err
			}
		}
		if found.New && (found.Hold != nil || m.Stale() != nil) && found.Doubt() != "" {
			continue // a record would end the doubt, and with it the protection that the plan has shown (I16)
		}
		if next := m.updateRecord(found, by); !reflect.DeepEqual(next, found.Machine) {
			changed = append(changed, next)
		}
	}
	return s.SaveMachines(changed...)
}

// updateRecord returns the record of a machine that runs a config, with what was observed.
func (m *Machine) updateRecord(found machines.Found, by string) store.Machine {
	next := found.Machine
	if next.ConfiguredBy == "" {
		// It needs all facts, because the other boards of its chassis are other machines.
		next.ConfiguredBy = by
		next.Facts = m.bestFacts()
	}
	if m.Conflict == "" {
		next.Address = m.Host
	}
	if m.System == Configured && m.Running.Role != "" {
		next.Role = m.Running.Role
	}
	if found.New && m.InOtherCluster() {
		next.Cluster = m.Membership.Cluster
		next.Node = m.Membership.Name
		next.Role = string(m.Membership.Role)
	}
	if m.System == Configured && m.Volumes != nil && m.VolumesErr == nil {
		next.Layout = m.Layout()
	}
	if m.Running.Kubernetes.Ready {
		next.Installing = nil
	}
	return next
}

// bestFacts returns the values by which the state can know the machine. If it has no BMC and its Talos
// shows nothing, only its file has any.
func (m *Machine) bestFacts() identity.Facts {
	switch {
	case !m.Facts.Empty():
	case m.System == Configured:
		return m.Running.Facts
	case m.Manual() && m.Anonymous == "":
		facts := m.Node.Facts()
		own := facts
		if own.Serial = ""; !own.Empty() { // the other boards of its chassis have the serial too
			return own
		}
		return facts
	}
	return m.Facts
}
