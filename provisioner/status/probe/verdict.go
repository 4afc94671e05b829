package probe

import (
	"cmp"
	"context"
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

// surveyEtcd completes the views of etcd that the probes have read.
func (c *cluster) surveyEtcd(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, powerWait)
	defer cancel()
	var (
		nodes []verdict.EtcdNode
		names []string
		views = map[string]verdict.EtcdStatus{}
	)
	for _, n := range c.nodes {
		if n.answers() && n.vitals.ControlPlane() && n.vitals.Err == nil {
			nodes, names = append(nodes, verdict.EtcdNode{Name: n.Name, Host: n.host, API: n.talos}), append(names, n.Name)
			views[n.Name] = verdict.EtcdStatus{MemberStatus: n.vitals.Member, Err: n.vitals.MemberErr}
		}
	}
	c.etcd = verdict.CompleteEtcd(ctx, nodes, views, talosTimeout)
	// The views are seconds apart, in which a busy cluster writes many entries.
	if slices.ContainsFunc(c.etcd.Findings(names, verdict.MaxRaftLag), func(f verdict.Finding) bool { return f.Code == verdict.EtcdLag }) {
		c.etcd = verdict.SurveyEtcd(ctx, nodes, len(nodes), talosTimeout)
	}
}

// surveyNetwork keeps the last faults while it cannot read the pods, because that is no recovery (I14).
func (c *cluster) surveyNetwork(ctx context.Context, seen verdict.Observation) {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.answers() && n.controlPlane })
	if i < 0 || !seen.Listed {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, powerWait)
	defer cancel()
	network := seen.SurveyNetwork(ctx, c.api, c.nodes[i].talos, c.nodes[i].host)
	if network.Err != nil && len(network.Faults) == 0 {
		network.Faults = c.network.Faults
	}
	c.network = network
}

// readPodErrors leaves out the nodes of a job, whose pods restart on purpose.
func (c *cluster) readPodErrors(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, powerWait)
	defer cancel()
	c.podErrors = map[string][]string{}
	for _, n := range c.nodes {
		if n.answers() && n.controlPlane && !n.working {
			c.podErrors[n.Name] = verdict.ReadPodErrors(ctx, n.talos, n.vitals.Running)
		}
	}
}

func (c *cluster) buildObservation() verdict.Observation {
	o := verdict.Observation{Cluster: c.name, Time: time.Now(), Etcd: c.etcd, Network: c.network, Listed: c.objects != nil, Partial: c.partial}
	for _, n := range c.nodes {
		if !n.member() && !n.answers() {
			continue
		}
		// A removed node may boot its old disk. It is judged, because it is a member again once it is healthy.
		voter := n.controlPlane && (n.member() || n.known.Removed.IsZero() || c.isVoter(n))
		seen := verdict.Node{Name: n.Name, ControlPlane: voter, Talos: verdict.AcceptFailures(n.Node, n.vitals.Running), Installed: n.known.InstalledInCluster() || !n.answered.IsZero()}
		seen.Talos.Reached = n.answers()
		seen.Held = n.known.Hold != nil && !n.known.Hold.Removed
		seen.Foreign = n.foreign
		seen.Boot = n.known.Boot
		seen.PodErrors = c.podErrors[n.Name]
		if n.answers() { // otherwise the diagnosis has its faults
			seen.Hardware = n.hardware
			seen.BMCKey = n.bmcKey
		}
		if object := n.object(); object != nil {
			seen.Object = &verdict.Object{Name: object.Name, Addresses: object.Addresses, Ready: object.Ready, Pressure: object.Pressure, Cordoned: object.Ours && !n.working}
			seen.Object.HasPodCIDR, seen.Object.NetworkUp = object.HasPodCIDR, object.NetworkUp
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
	return slices.ContainsFunc(c.etcd.Members, func(m talos.Member) bool { return m.ID == n.vitals.Member.MemberID })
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
			all = append(all, c.health())
		}
	}
	return all
}

func (c *cluster) health() api.ClusterHealth {
	healths := make(map[string]api.NodeHealth, len(c.nodes))
	for _, n := range c.nodes {
		healths[n.Name] = n.health
	}
	v, disturbed := c.verdict, slices.ContainsFunc(c.nodes, func(n *node) bool { return n.controlPlane && n.working })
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
	h := describe(c.name, v)
	h.Quorum = c.findQuorum()
	if h.Status == api.ClusterHealthy && slices.ContainsFunc(c.nodes, func(n *node) bool { return n.working }) {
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
