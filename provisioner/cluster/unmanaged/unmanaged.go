// Package unmanaged finds the members of a cluster that have no file in the inventory. It is the one rule for the daemon's
// comparison, for `cluster health`, and for what `remove` accepts without a file. It changes nothing.
package unmanaged

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Survey has both sides of the comparison. A list of members that could not be read is empty.
type Survey struct {
	Cluster string
	// Files are the nodes of the whole inventory, because a file may have moved to another cluster.
	Files []inventory.Node
	// Observed are the machines behind the cluster's files.
	Observed []*observation.Machine
	Known    *machines.Known
	Objects  []workloads.KubernetesNode
	Etcd     verdict.Etcd
	Probe    func(ctx context.Context, host string) talos.Observation
	// Accepts reports whether the Talos at a host accepts the credentials of a node's cluster.
	Accepts func(ctx context.Context, n inventory.Node, host string) bool
}

// Member is a Node, an etcd member, or both.
type Member struct {
	api.UnmanagedMember
	// Removable is false if `provision remove` would not reach its machine, or would reach one that works as another node.
	Removable bool
	// Machine is the ID of its machine in the state, or "". Facts come from there, or else from its Node.
	Machine string
	Facts   identity.Facts
	// MovedFile is nil unless its file is in another cluster now.
	MovedFile *inventory.Node

	object    workloads.KubernetesNode // zero without a Node
	etcd      uint64                   // 0 without an etcd member
	addresses []string
}

// parallel bounds the probes of a cluster that has lost all its files but one.
const parallel = 64

// Find returns the members without a file, by name.
func Find(ctx context.Context, s Survey) []Member {
	files := s.ownFiles()
	found := s.withEtcdMembers(s.unclaimedObjects(files), files)
	if len(found) == 0 {
		return nil
	}
	unlisted, owners := s.Known.Unlisted(s.Files), s.owners()
	var group errgroup.Group
	group.SetLimit(parallel)
	for i := range found {
		group.Go(func() error {
			s.advise(ctx, &found[i], unlisted, owners)
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	found = slices.DeleteFunc(found, func(m Member) bool { return m.Command == "" })
	slices.SortFunc(found, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return found
}

// Describe returns members as the API has them.
func Describe(members []Member) (all []api.UnmanagedMember) {
	for _, m := range members {
		all = append(all, m.UnmanagedMember)
	}
	return all
}

func (s Survey) unclaimedObjects(files []file) (found []Member) {
	reported := make(map[string]bool, len(files)) // spares a search for nearly every Node
	for _, f := range files {
		reported[f.objectName] = true
	}
	for _, o := range s.Objects {
		m := Member{object: o, addresses: o.Addresses, Facts: identity.Facts{UUID: o.SystemUUID}}
		m.Name, m.Role = o.Name, string(observation.Worker)
		if _, labelled := o.Labels["node-role.kubernetes.io/control-plane"]; labelled {
			m.Role = string(observation.ControlPlane)
		}
		if !reported[o.Name] && !slices.ContainsFunc(files, func(f file) bool { return f.isCalled(m) || f.objectName == "" && f.mayBe(m) }) {
			found = append(found, m)
		}
	}
	return found
}

func (s Survey) withEtcdMembers(found []Member, files []file) []Member {
	for _, e := range s.Etcd.Members {
		m := Member{etcd: e.ID, addresses: e.Addresses()}
		m.Name = cmp.Or(e.Hostname, fmt.Sprintf("%x", e.ID)) // a member that has never started has no name
		claims := func(f file) bool {
			status, asked := s.Etcd.Status[f.name]
			return f.isCalled(m) || (!asked || status.Err != nil) && f.mayBe(m)
		}
		if s.Etcd.NodeOf(e.ID) != "" || slices.ContainsFunc(files, claims) {
			continue
		}
		isObject := func(o workloads.KubernetesNode) bool {
			return shortName(o.Name) == shortName(m.Name) || overlap(o.Addresses, m.addresses)
		}
		i := slices.IndexFunc(found, func(other Member) bool { return isObject(other.object) })
		if i < 0 {
			i, found = len(found), append(found, m)
		}
		found[i].etcd, found[i].Role = e.ID, string(observation.ControlPlane)
	}
	return found
}

// advise gives a member the command that removes it. It gives none to a member that turns out to be no drift.
func (s Survey) advise(ctx context.Context, m *Member, unlisted []store.Machine, owners []file) {
	if len(m.addresses) > 0 {
		m.Address = m.addresses[0]
	}
	if i := slices.IndexFunc(owners, func(f file) bool { return f.hasMachineOf(*m) }); i >= 0 {
		if !s.adviseMoved(ctx, m, owners[i]) && !m.object.Ready { // otherwise its node was renamed, and the plan of that node says so
			m.Command, m.Note = s.deletion(*m), "its machine or address now belongs to "+owners[i].id
		}
		return
	}
	if slices.ContainsFunc(s.Files, inventory.Node.Damaged) { // I14
		m.Command, m.Note = advice.Validate.Of(s.Cluster).String(), "a file with errors may be its own"
		m.Uncertain = true
		return
	}
	s.recall(m, unlisted)
	if provider := m.object.ProviderID; m.Machine == "" && provider != "" && !strings.HasPrefix(provider, "talos://") {
		return // a cloud controller adds and deletes such Nodes
	}
	answers := m.Address != "" && s.Probe(ctx, m.Address).State != talos.Unreachable
	switch {
	case answers, m.object.Ready && m.Machine != "":
		m.Command = advice.Remove.Of(s.Cluster, m.Name).String()
		m.Removable = true
	case m.object.Ready:
		m.Command, m.Note = s.deletion(*m), "no Talos responds at its address, so drain it and stop its kubelet first"
	case m.Address == "":
		m.Command, m.Note = s.deletion(*m), "it has no address"
	default:
		m.Command, m.Removable, m.Note = advice.Remove.Of(s.Cluster, m.Name).With("--dead").String(), true, "it does not respond"
	}

	if m.Removable && s.isHeld(*m, unlisted) {
		m.Release = advice.Release.Of(s.Cluster, m.Name).String()
	}
}

// isHeld leaves out the hold of a removal, which the removal passes.
func (s Survey) isHeld(m Member, unlisted []store.Machine) bool {
	i := slices.IndexFunc(unlisted, func(k store.Machine) bool { return k.ID == m.Machine })
	if i < 0 {
		return false
	}

	n := inventory.Node{Cluster: unlisted[i].Cluster, Name: unlisted[i].Node}
	hold := s.Known.Find(n, unlisted[i].Facts).Hold

	return hold != nil && !hold.Removed
}

// adviseMoved gives a member its removal, if its file has moved to another cluster and its machine has not followed.
func (s Survey) adviseMoved(ctx context.Context, m *Member, owner file) bool {
	if owner.node.Cluster == s.Cluster || m.Address == "" || !owner.mayBe(*m) {
		return false
	}
	if s.hasFollowed(ctx, *m, owner) {
		return false
	}

	answers := s.Probe(ctx, m.Address).State != talos.Unreachable
	switch {
	case answers, m.object.Ready:
		m.Command = advice.Remove.Of(s.Cluster, m.Name).String()
	case owner.formerName != "": // only the state can tell that a silent machine was not installed elsewhere since
		m.Command = advice.Remove.Of(s.Cluster, m.Name).With("--dead").String()
	default:
		m.PowerOn = advice.PowerOn.Of(owner.node.Cluster, owner.name).String()
		return false
	}

	m.Removable = true
	m.MovedFile = &owner.node
	m.MovedTo = owner.node.Cluster
	m.Note = "its file has moved to the cluster " + m.MovedTo
	return true
}

// hasFollowed reports whether the machine of a member runs in the cluster of its file.
func (s Survey) hasFollowed(ctx context.Context, m Member, owner file) bool {
	hosts := slices.Compact([]string{m.Address, cmp.Or(owner.node.IP, m.Address)})
	return slices.ContainsFunc(hosts, func(host string) bool {
		return s.Probe(ctx, host).State == talos.Configured && s.Accepts(ctx, owner.node, host)
	})
}

// recall looks for the machine of a member among those of the state that have no file.
func (s Survey) recall(m *Member, unlisted []store.Machine) {
	i := slices.IndexFunc(unlisted, func(k store.Machine) bool { return sameBoard(k.Facts, m.Facts) })
	if i < 0 {
		i = slices.IndexFunc(unlisted, func(k store.Machine) bool {
			placed := k.Node == shortName(m.Name) || slices.Contains(m.addresses, k.Address)
			return k.Cluster == s.Cluster && k.Removed.IsZero() && placed && !otherBoard(k.Facts, m.Facts)
		})
	}
	if i < 0 {
		return
	}
	m.Machine, m.Address = unlisted[i].ID, cmp.Or(unlisted[i].Address, m.Address) // a kubelet may use a network that this host cannot reach
	if !unlisted[i].Facts.Empty() {
		m.Facts = unlisted[i].Facts
	}
}

// deletion returns the command that deletes what the cluster has of a member, and touches no machine.
func (s Survey) deletion(m Member) string {
	var commands []string
	member := fmt.Sprintf("%x", m.etcd)
	if i := slices.IndexFunc(s.Observed, func(o *observation.Machine) bool { return s.Etcd.Status[o.Node.Name].Leader != 0 }); i >= 0 && m.etcd != 0 {
		commands = append(commands, wording.Command("talosctl", "etcd", "remove-member", member, "--nodes", s.Observed[i].Address()))
	} else if m.etcd != 0 {
		commands = append(commands, wording.Command("talosctl", "etcd", "remove-member", member))
	}
	if m.object.Name != "" {
		commands = append(commands, wording.Command("kubectl", "delete", "node", m.object.Name))
	}
	return strings.Join(commands, " && ")
}
