package observation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/talos"
)

// etcdCall limits a question to a control plane. maxRaftLag is how many entries a member may be behind.
const (
	etcdCall   = 10 * time.Second
	maxRaftLag = 1000
)

// Etcd is what the other control planes say about a machine's part in etcd.
type Etcd struct {
	// Member is whether the machine is a member, and ID is that member.
	Member Answer
	ID     uint64
	// Last means that the cluster has no other control plane. Left is how many members remain without it.
	Last bool
	Left int
	// Findings say why the other members cannot do without it (I13). Absent are the control planes of the
	// inventory that are not members.
	Findings []verdict.Finding
	Absent   []string
	// By is another control plane that can remove the member, or nil.
	By *Machine
	// Empty is Yes if it is proven that no control plane has data of etcd. Whoever bootstraps fills it in.
	Empty Answer
}

// readEtcd asks the other control planes whether etcd keeps its quorum without the machine. It also
// settles the role of a machine that does not tell it.
func (o *Observer) readEtcd(ctx context.Context, m *Machine) error {
	if m.System == Configured && m.Role == Worker {
		return nil
	}
	peers, err := o.peers(ctx, m)
	m.Refusing = refusing(m, peers)
	admin := o.Admin(m.Node)
	if m.Etcd.Last = len(peers) == 0; err != nil || admin == nil {
		m.Etcd.Findings = []verdict.Finding{verdict.EtcdOutOfReach("etcd cannot be queried, because the inventory has no talosconfig")}
		return err
	}
	asked := make([]verdict.EtcdNode, 0, len(peers))
	for _, p := range peers {
		asked = append(asked, verdict.EtcdNode{Name: p.Node.Name, Host: p.Host, API: admin})
	}
	etcd := verdict.SurveyEtcd(ctx, asked, parallel, etcdCall)
	var own talos.MemberStatus
	if m.System == Configured {
		own, _ = admin.EtcdStatus(ctx, m.Host) // without it, its name and address tell
		if etcd.Err != nil {
			members, err := admin.EtcdMembers(ctx, m.Host)
			m.Etcd.Last = err == nil && len(members) == 1 || err != nil && m.Etcd.Last
		}
	}
	m.Etcd.fill(m, own.MemberID, peers, etcd)
	switch {
	case m.Etcd.Member == Yes, m.Role == UnknownRole && etcd.Err == nil && m.Etcd.Member == Unknown:
		m.Role = ControlPlane
	case m.Role == UnknownRole && m.Etcd.Member == No && m.System != Unproven: // an unproven one may be of another cluster
		m.Role = Worker
	}
	return ctx.Err()
}

func refusing(m *Machine, peers []*Machine) (names []string) {
	if m.Running.Reached || slices.ContainsFunc(peers, func(p *Machine) bool { return p.System == Configured }) {
		return nil
	}
	for _, p := range peers {
		if p.Role == ControlPlane && p.System == Unproven && p.Running.WrongPKI {
			names = append(names, p.Node.Name)
		}
	}
	return names
}

// OtherControlPlanes returns the other members of a machine's cluster that are known to be control planes. A silent one counts unless
// it was never installed and the cluster does not list it (I14). One that rejects the credentials does not.
func (o *Observer) OtherControlPlanes(ctx context.Context, m *Machine) ([]*Machine, error) {
	peers, err := o.peers(ctx, m)
	return slices.DeleteFunc(peers, func(p *Machine) bool {
		isMissing := p.System == Silent && (p.Known.InstalledInCluster() || p.Listed != No)
		isMember := p.System == Configured || isMissing || p.System == Unproven && p.Running.Unanswered()
		return p.Role != ControlPlane || !isMember
	}), err
}

// peers returns the other machines of the cluster that are control planes, or may be.
func (o *Observer) peers(ctx context.Context, m *Machine) ([]*Machine, error) {
	roster := o.roster(ctx, m.Node)
	var targets []Target
	for _, n := range o.Fleet.cluster(m.Node.Cluster) {
		_, listed := roster.lists(&Machine{Node: n})
		if said := []Role{listed, o.PlannedRole(n)}; n.ID() != m.Node.ID() && (slices.Contains(said, ControlPlane) || !slices.Contains(said, Worker)) {
			targets = append(targets, Target{Node: n})
		}
	}
	peers, err := o.Observe(ctx, targets...)
	return slices.DeleteFunc(peers, func(p *Machine) bool { return p.Role == Worker || !p.Member() }), err
}

// membership returns a function that says which member of etcd a machine is. A member's own word goes
// before its name and address.
func membership(m *Machine, ownID uint64, etcd verdict.Etcd) func(*Machine) func(talos.Member) bool {
	told := map[uint64]string{} // the peer that says it is this member
	for name, status := range etcd.Status {
		if status.Err == nil {
			told[status.MemberID] = name
		}
	}
	return func(p *Machine) func(talos.Member) bool {
		return func(member talos.Member) bool {
			if name, claimed := told[member.ID]; claimed {
				return name == p.Node.Name
			}
			if member.ID == ownID || p == m && ownID != 0 {
				return member.ID == ownID && p == m
			}
			return member.Of(cmp.Or(p.Running.Hostname, p.Node.Name), p.Host)
		}
	}
}

// fill divides the members of etcd between the machine and its peers.
func (e *Etcd) fill(m *Machine, ownID uint64, peers []*Machine, etcd verdict.Etcd) {
	of := membership(m, ownID, etcd)
	var members []string
	for _, p := range peers {
		switch {
		case slices.ContainsFunc(etcd.Members, of(p)):
			members = append(members, p.Node.Name)
			if p.System == Configured && p.Conflict == "" && etcd.Status[p.Node.Name].Err == nil {
				e.By = p
			}
		case etcd.Err == nil && p.Role == ControlPlane && p.Node.Install:
			e.Absent = append(e.Absent, p.Node.Name)
		}
	}
	spare := verdict.SpareOf(members, etcd, of(m), maxRaftLag)
	e.ID, e.Left, e.Findings = spare.Member, spare.Left, spare.Findings
	switch {
	case e.ID != 0:
		e.Member = Yes
	case etcd.Err == nil && len(members) == len(etcd.Members): // otherwise it may be the member that nobody is
		e.Member = No
	}
	if e.Member == Yes && e.By == nil && len(e.Findings) == 0 {
		e.Findings = append(e.Findings, verdict.EtcdOutOfReach("no other control plane has a verified identity, so none can remove the member"))
	}
}
