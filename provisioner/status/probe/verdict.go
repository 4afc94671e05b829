package probe

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Package verdict says what is wrong with a cluster (I23). This file words it for nodes, and allows for jobs and holds.

// buildObservation leaves out the silent nodes that are no members, and adds what only the probes know.
func (c *cluster) buildObservation() verdict.Observation {
	o := c.Observation()
	all := o.Nodes
	o.Nodes, o.Partial = nil, c.partial
	for i, n := range c.nodes {
		if !n.member() && !n.Answers() {
			continue
		}
		seen := all[i]
		// A removed node may boot its old disk. It is judged, because it is a member again once it is healthy.
		seen.ControlPlane = n.ControlPlane && (n.member() || n.Known.Removed.IsZero() || c.isVoter(n))
		seen.Installed = seen.Installed || !n.answered.IsZero()
		if n.Answers() { // otherwise the diagnosis has its faults
			seen.Hardware = n.hardware
			seen.BMCKey = n.bmcKey
			seen.BMCLogin = n.bmcLogin
		}
		o.Nodes = append(o.Nodes, seen)
	}
	return o
}

// judge keeps the verdict on the members, and returns its findings by node.
func (c *cluster) judge() map[string][]verdict.Finding {
	c.verdict = verdict.Judge(c.buildObservation())
	byNode := map[string][]verdict.Finding{}
	for _, f := range c.verdict.Findings {
		byNode[f.Node] = append(byNode[f.Node], f)
	}
	return byNode
}

func (c *cluster) isVoter(n *node) bool {
	return slices.ContainsFunc(c.Etcd.Members, func(m talos.Member) bool { return m.ID == c.Etcd.Status[n.Name].MemberID })
}

// precedence has the reasons that findings can give, the most telling first.
var precedence = []string{
	reasonIncomplete, reasonEtcd, reasonController, reasonStage, reasonAPIServer, reasonStaticPod, reasonDiagnostic, reasonAPIDown, reasonNotReady, reasonPressure,
	reasonNetworkPod, reasonRetrying,
}

// reasonOf returns "" for a warning.
func reasonOf(f verdict.Finding) string {
	switch {
	case f.Status == verdict.Healthy:
		return ""
	case strings.HasPrefix(string(f.Code), "etcd-"):
		return reasonEtcd
	case f.Code == verdict.NotRunning:
		return cmp.Or(map[string]string{verdict.SubjectEtcd: reasonEtcd, verdict.SubjectStage: reasonStage, string(talos.APIServer): reasonAPIServer}[f.Subject], reasonStaticPod)
	}
	return cmp.Or(map[verdict.Code]string{
		verdict.Failing: reasonController, verdict.Retrying: reasonRetrying, verdict.Diagnostic: reasonDiagnostic, verdict.APIDown: reasonAPIDown,
		verdict.NotReady: reasonNotReady, verdict.NotRegistered: reasonNotReady, verdict.NodeUnknown: reasonNotReady, verdict.Pressure: reasonPressure,
		verdict.NetworkPodFailing: reasonNetworkPod, verdict.NoPodCIDR: reasonNetworkPod,
	}[f.Code], reasonIncomplete)
}

// healthOf returns the health of a node that answers.
func healthOf(found []verdict.Finding) api.NodeHealth {
	for _, reason := range precedence {
		i := slices.IndexFunc(found, func(f verdict.Finding) bool { return reasonOf(f) == reason })
		if i < 0 {
			continue
		}
		f := found[i]
		if f.Code == verdict.NotReady || reason == reasonAPIDown || reason == reasonAPIServer { // the summary says it all
			return healthFor(reason, "")
		}
		h := healthFor(reason, f.Text)
		lacksRemedy := reasons[reason].hint == nil && h.Status.Failing()
		if lacksRemedy || f.Code == verdict.EtcdAlarm {
			h.Hint = f.Hint
		}
		return h
	}
	return healthFor("", "")
}

// clusterHealths returns the verdicts on the clusters that have members. The nodes must have been judged.
func (p *Prober) clusterHealths() (all []api.ClusterHealth) {
	for _, name := range slices.Sorted(maps.Keys(p.clusters)) {
		if c := p.clusters[name]; slices.ContainsFunc(c.nodes, func(n *node) bool { return n.health.Member }) {
			h := c.health()
			h.Moved = p.listMoved(c)
			all = append(all, h)
		}
	}
	return all
}

func (c *cluster) health() api.ClusterHealth {
	healths := make(map[string]api.NodeHealth, len(c.nodes))
	for _, n := range c.nodes {
		healths[n.Name] = n.health
	}
	v, disturbed := c.verdict, slices.ContainsFunc(c.nodes, func(n *node) bool { return n.ControlPlane && n.InJob })
	v.Findings = nil
	for _, f := range c.verdict.Findings {
		switch h := healths[f.Node]; {
		case f.Code == verdict.Unbooted && h.Status == lifecycle.Progressing:
			continue
		case f.Status == verdict.Healthy:
		case h.Status == lifecycle.Progressing, f.Node != "" && !h.Member, f.Node == "" && disturbed && f.Code != verdict.Expired:
			continue
		case h.Status == lifecycle.Down: // its BMC has been asked too
			f.Status, f.Text, f.Hint = verdict.Unhealthy, h.Message, h.Hint
		case h.Status == lifecycle.HealthUnknown && f.Code == verdict.Unreachable:
			f.Status, f.Text, f.Hint = verdict.Unknown, h.Message, h.Hint
		}
		v.Findings = append(v.Findings, f)
	}
	v.Status = verdict.StatusOf(v.Findings)
	h := describe(c.Name, v)
	h.Quorum = c.findQuorum()
	if h.Status == api.ClusterHealthy && slices.ContainsFunc(c.nodes, func(n *node) bool { return n.InJob }) {
		h.Status = api.ClusterProgressing
	}
	return h
}

// describe returns a verdict as the API has it.
func describe(cluster string, v verdict.Verdict) api.ClusterHealth {
	h := api.ClusterHealth{Cluster: cluster, Status: api.ClusterStatus(v.Status), Checked: time.Now().UTC()}
	for _, f := range v.Findings {
		h.Findings = append(h.Findings, api.HealthIssue{Code: string(f.Code), Status: api.ClusterStatus(f.Status), Node: f.Node, Subject: f.Subject, Text: f.Text, Hint: f.Hint})
	}
	for _, d := range v.Databases {
		h.Etcd = append(h.Etcd, api.EtcdSize(d))
	}
	for _, c := range v.Certificates {
		h.Certificates = append(h.Certificates, api.Expiry{Name: c.Name, NotAfter: c.NotAfter.UTC()})
	}
	return h
}
