package probe

import (
	"cmp"
	"errors"
	"slices"
	"syscall"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
)

// This file turns the results of a sweep into the facts of a diagnosis.

func (n *node) describeMachine(power reading) api.MachineFacts {
	m := api.MachineFacts{ControlPlane: n.ControlPlane, Install: n.Install, BMC: n.BMC.Address, Starting: power.isStarting()}
	m.Pinned = n.BMC.Fingerprint != ""
	m.BMCKey = describeUnknownKey(n.BMC, power.err)
	m.BMCLogin = n.describeLogin(power.isRejected)
	m.NeverReady = n.Known.Installing != nil
	m.AwaitsEtcd = n.Answers() && n.Running.Etcd.Waiting
	m.EmptyEtcd = m.AwaitsEtcd && n.Running.Etcd.Phase != "" && n.Running.Etcd.ID == ""
	m.SameName = n.Foreign != "" && n.Running.Kubernetes.Name == n.Name

	if key, agrees, why := identity.Compare([]identity.Facts{n.Facts()}, n.behindBMC); key != "" && !agrees {
		m.Swapped = why
	}
	if n.silent() {
		m.OldMACs = n.findOldMACs(power.facts.MACs)

		if len(power.report.Known) > 0 {
			m.Report = &power.report
		}
	}
	if n.Answers() && (n.Running.Stall.HasCause() || n.Running.Stall.Clock != "") {
		m.Stall = new(n.Running.Stall)
		m.OwnNetwork = n.Running.Stall.Clock != "" && !n.GeneratesNetwork()
	}
	if n.Answers() && n.Running.Stall.IsAtVolume() && len(n.hardware.Faults) > 0 {
		m.Report = new(n.hardware)
	}
	if object := n.Object; object != nil {
		m.Heartbeat = object.Ready
		m.PortClosed = object.Ready && errors.Is(n.Running.Err, syscall.ECONNREFUSED)
	}
	if n.Known.Fallback != nil {
		m.Fallback = n.Known.Fallback.Version
		m.NoNetworkBoot = machines.CheckBootOver(n.Node) != nil
	}
	if n.mayBeWiped() {
		m.WipedBy = n.Record.Run
	}

	return m
}

// describeUnknownKey returns "" unless an error is about a key that only needs a pin. One that the configured CA rejects needs more.
func describeUnknownKey(b inventory.BMC, err error) string {
	switch key, is := errors.AsType[*bmc.KeyError](err); {
	case !is, key.Pinned == "" && b.CAFile != "":
		return ""
	case key.Pinned == "":
		return "the BMC's key " + key.Presented + " is not pinned"
	default:
		return key.Error()
	}
}

// findOldMACs returns the MACs that the machine had when a job or a hold last saw it, if the node's config depends on one that was
// swapped since. present are those that it has now.
func (n *node) findOldMACs(present []string) []string {
	if slices.Equal(n.ranWithMACs, n.MACs) {
		return nil
	}

	var former []string

	for _, m := range append([]store.Machine{n.Known.Machine}, n.Known.Maybe...) {
		if m.BMC == n.BMC.Key() && (!n.Known.New || m.ID != n.Known.ID) {
			former = append(former, m.Facts.MACs...)
		}
	}

	gone := identity.MissingMACs(former, slices.Concat(present, n.MACs)) // a file may list cards that the BMC does not
	added := identity.MissingMACs(present, former)

	named := n.ListNICsByMAC()
	namesNewNIC := len(identity.MissingMACs(named, added)) < len(named)
	hasBootNIC := n.Record.BootMAC != "" && len(identity.MissingMACs([]string{n.Record.BootMAC}, gone)) > 0

	if len(added) == 0 || !namesNewNIC && (!n.ImpliesNIC() || hasBootNIC) {
		return nil
	}

	return gone
}

var reaches = map[string]diagnosis.Reach{
	reasonPoweredOff: diagnosis.Silent, reasonNoAnswer: diagnosis.Silent, reasonTalosSilent: diagnosis.Silent,
	reasonNoNetwork: diagnosis.Isolated, reasonMaintenance: diagnosis.Maintenance, reasonWrongMachine: diagnosis.Foreign,
}

var powers = map[string]diagnosis.Power{string(bmc.On): diagnosis.On, string(bmc.Off): diagnosis.Off}

// DescribeNode returns the facts that the health of a member has. hold may be nil.
func DescribeNode(name string, h api.NodeHealth, hold *store.Hold) diagnosis.Node {
	n := diagnosis.Node{Name: name, Reach: reaches[h.Reason], Power: powers[h.Power], Detail: h.Detail, MachineFacts: h.Machine}
	n.ControlPlane = n.ControlPlane || h.Role == "controlplane"
	n.Since = h.Since
	n.Seen = cmp.Or(h.PowerSeen, h.Checked)

	switch {
	case h.Status == lifecycle.Healthy:
		n.Reach = diagnosis.Healthy
	case h.Status == lifecycle.Degraded && n.Reach == diagnosis.Unknown:
		n.Reach = diagnosis.Unhealthy
	case h.Reason == reasonStaleEtcd:
		n.StaleEtcd = h.Message
	}

	if hold != nil && hold.Removed { // only the removal brings it further
		n.Job = diagnosis.Owns
	} else if hold != nil {
		n.Hold = &diagnosis.Hold{By: hold.By, Reason: hold.Reason}
	}

	return n
}

// writeDiagnoses puts the diagnosis into the hints of the nodes, which events and older clients show.
func (p *Prober) writeDiagnoses(c *cluster) {
	isAiling := func(n *node) bool { return n.health.Member && n.health.Status != lifecycle.Healthy }
	if !slices.ContainsFunc(c.nodes, isAiling) {
		return
	}

	facts := diagnosis.Facts{Cluster: c.Name, Quorum: c.findQuorum(), Restoring: p.isRestoreInterrupted(c)}
	facts.NeedsBackupKey = p.from.NeedsBackupKey
	facts.IsOfCommand = p.isOfCommand()
	facts.HadEtcd = facts.Quorum != api.QuorumLost || p.hasHadEtcd(c)
	byName := make(map[string]*node, len(c.nodes))

	for _, n := range c.nodes {
		if !n.health.Member {
			continue
		}

		byName[n.Name] = n
		facts.Nodes = append(facts.Nodes, DescribeNode(n.Name, n.health, n.Known.Hold))

		if facts.Restoring && n.ControlPlane && n.health.Status.Failing() {
			n.health.Hint = RestoreHint(c.Name)
			n.health.Restoring = true
		}
	}

	for _, d := range diagnosis.Diagnose(facts) {
		hint := d.Hint()
		for _, name := range d.Nodes {
			byName[name].health.Hint = hint
		}
	}
}

// RestoreHint is the hint of a failing control plane while the restore of its cluster is interrupted.
func RestoreHint(cluster string) string {
	return "an etcd restore is unfinished: continue it with " + advice.Restore.Of(cluster).Inline()
}

func (p *Prober) isRestoreInterrupted(c *cluster) bool {
	isFailing := func(n *node) bool { return n.ControlPlane && n.health.Status.Failing() }
	isWorking := func(n *node) bool { return n.ControlPlane && n.InJob }

	if !slices.ContainsFunc(c.nodes, isFailing) || slices.ContainsFunc(c.nodes, isWorking) {
		return false
	}

	unfinished, _ := clusters.LoadRestore(p.openRegistry(), c.Name) // an unreadable record must not hide the outage

	return unfinished.Run != ""
}

// hasHadEtcd is true for an unreadable record, so that no bootstrap is advised.
func (p *Prober) hasHadEtcd(c *cluster) bool {
	stored, err := p.openRegistry().Find(c.Name)

	return err != nil || !stored.EtcdSince.IsZero()
}

func (p *Prober) openRegistry() clusters.Registry {
	registry := clusters.Registry{State: p.Store}
	for _, n := range p.nodes {
		registry.Nodes = append(registry.Nodes, n.Node)
	}

	return registry
}
