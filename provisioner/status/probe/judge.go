package probe

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// The reasons. They are part of the API.
const (
	reasonPoweredOff   = "PoweredOff"
	reasonNoAnswer     = "NoAnswer"
	reasonMaintenance  = "MaintenanceMode"
	reasonWrongMachine = "WrongMachine"
	reasonStaleEtcd    = "StaleEtcdData"
	reasonStage        = "NotRunning"
	reasonEtcd         = "EtcdUnhealthy"
	reasonAPIServer    = "APIServerNotReady"
	reasonStaticPod    = "StaticPodNotReady"
	reasonController   = "ControllerFailing"
	reasonPressure     = "NodePressure"
	reasonNetworkPod   = "NetworkPodFailing"
	reasonDiagnostic   = "TalosDiagnostic"
	reasonRetrying     = "ControllerRetrying"
	reasonNotReady     = "NodeNotReady"
	reasonTalosSilent  = "TalosUnreachable"
	reasonCredentials  = "NoCredentials"
	reasonNoNetwork    = "NoNetwork"
	reasonAPIDown      = "KubernetesAPIDown"
	reasonNoAddress    = "NoAddress"
	reasonIncomplete   = "IncompleteAnswer"
	reasonNeverSeen    = "NeverSeen"
	reasonNotInstalled = "NotInstalled"
	reasonRemoved      = api.ReasonRemoved
	reasonJob          = "Job"
)

// reasons has the health, the summary and the remedy of each reason. The diagnosis has the remedies of the nodes that are down.
var reasons = map[string]struct {
	status  lifecycle.Health
	summary string
	hint    advice.Hint
}{
	"":                 {lifecycle.Healthy, "", nil},
	reasonPoweredOff:   {lifecycle.Down, "powered off", nil},
	reasonNoAnswer:     {lifecycle.Down, "Talos does not respond", nil},
	reasonMaintenance:  {lifecycle.Down, "it is in maintenance mode", nil},
	reasonWrongMachine: {lifecycle.Down, "another machine responds at its address", nil},
	reasonStaleEtcd:    {lifecycle.Down, "it has stale etcd data", nil},
	reasonStage:        {lifecycle.Degraded, "Talos is not running and ready", advice.Format("check %s", advice.Talosctl("dashboard"))},
	reasonEtcd:         {lifecycle.Degraded, "its etcd member is unhealthy", advice.Format("check %s and %s", advice.Talosctl("etcd", "status"), advice.Talosctl("logs", "etcd"))},
	reasonAPIServer:    {lifecycle.Degraded, "its kube-apiserver is not ready", advice.Format("check %s", advice.Talosctl("get", "staticpodstatus"))},
	reasonNotReady:     {lifecycle.Degraded, "its Node is not Ready", verdict.NotReady.Hint()},
	reasonStaticPod:    {lifecycle.Degraded, "a static pod is not ready", advice.Format("check %s", advice.Talosctl("get", "staticpodstatus"))},
	reasonController:   {lifecycle.Degraded, "Talos has not carried out its machine config", nil}, // the finding has the remedy
	reasonPressure:     {lifecycle.Degraded, "it is short of resources", nil},
	reasonNetworkPod:   {lifecycle.Degraded, "its CNI, kube-proxy or DNS pod fails", nil},
	reasonDiagnostic:   {lifecycle.Degraded, "a check of Talos fails", nil},
	reasonRetrying:     {lifecycle.HealthUnknown, "a controller of Talos has not retried yet", nil},
	reasonTalosSilent:  {lifecycle.Degraded, "Talos does not respond, but its Node is Ready", nil},
	reasonCredentials:  {lifecycle.HealthUnknown, "this host has no working credentials for it", credentialsHint},
	reasonNoNetwork:    {lifecycle.HealthUnknown, "no node of the site responds", advice.Text("check this host's network, and then the site's power")},
	reasonAPIDown:      {lifecycle.HealthUnknown, "Talos responds, but the Kubernetes API is down", advice.Text("check the control planes")},
	reasonNoAddress:    {lifecycle.HealthUnknown, "its address is unknown", advice.Text("add its ip to the inventory")},
	reasonIncomplete:   {lifecycle.HealthUnknown, "the Talos response was incomplete", nil},
	reasonNeverSeen:    {lifecycle.HealthUnknown, "it has never responded as a member", nil},
	reasonNotInstalled: {lifecycle.NotMember, "not installed", nil},
	reasonRemoved:      {lifecycle.NotMember, "removed from its cluster", nil},
	reasonJob:          {lifecycle.Progressing, "a job is in progress", nil},
}

var credentialsHint = advice.Text("give this host the cluster's talosconfig or secretsBundle; a daemon reads them after `provision reload`")

// healthFor returns the health for a reason. The message is the summary, and the detail after a colon.
func healthFor(reason, detail string) api.NodeHealth {
	v := reasons[reason]
	return api.NodeHealth{Status: v.status, Reason: reason, Message: strings.TrimSuffix(v.summary+": "+detail, ": "), Detail: detail}
}

// Working returns the health of a node that a job has begun to change since its probe.
func Working(h api.NodeHealth) api.NodeHealth {
	working := healthFor(reasonJob, "")
	h.Status, h.Reason, h.Message, h.Hint, h.Since = working.Status, working.Reason, working.Message, "", time.Time{}
	h.Detail, h.Restoring = "", false
	return h
}

// IsOffSince reports whether the BMC has reported a node as off after a time, such as that of the last step of its job.
func IsOffSince(h api.NodeHealth, t time.Time) bool {
	return h.Reason == reasonPoweredOff && h.PowerSeen.After(t)
}

// IsNeverSeen reports whether a node is silent, and nothing says whether it is installed.
func IsNeverSeen(h api.NodeHealth) bool { return h.Reason == reasonNeverSeen && h.Detail == "" }

// Summary returns what all nodes with a reason have in common, or "".
func Summary(reason string) string { return reasons[reason].summary }

// member reports whether the node belongs to its cluster, whether it answers or not.
func (n *node) member() bool {
	if !n.Known.Removed.IsZero() {
		return n.answered.After(n.Known.Removed)
	}
	if n.leftInMaintenance() {
		return n.answered.After(n.Record.Since)
	}
	isListed := n.Object != nil || n.discovered

	return n.Known.Installed() != "" || !n.answered.IsZero() || isListed || n.presumed
}

// leftInMaintenance reports whether a run has seen the machine without a config, and has given it none.
func (n *node) leftInMaintenance() bool {
	return n.Record.SeenInMaintenance && n.Known.Installed() == ""
}

// judge concludes the health of each node from the answers of this sweep.
func (p *Prober) judge() map[string]api.NodeHealth {
	for _, n := range p.nodes {
		n.notePower(p.bmcs.of(n.ID()))
		p.noteHardware(n)
		if n.Answers() {
			n.ranWithMACs = n.MACs
		}
	}
	results, blind := make(map[string]api.NodeHealth, len(p.nodes)), p.blind()
	for _, c := range p.clusters {
		c.noteLostEtcd()
		findings := c.judge()
		// Work on a control plane can take etcd and the API away from the other nodes.
		disturbed := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.ControlPlane && n.InJob })
		for _, n := range c.nodes {
			power := p.bmcs.of(n.ID())
			h := healthOf(findings[n.Name])
			if !n.Answers() {
				h = n.healthWithoutAnswer(findings[n.Name], power, blind)
			}
			if n.Answers() && (n.Known.Removed.IsZero() || h.Status == lifecycle.Healthy) { // a removed node may boot its old disk
				n.answered = n.Asked
			}
			expected := h.Reason == reasonAPIDown || h.Status == lifecycle.Degraded && !c.ledger[n.Name].Status.Failing()
			switch {
			case n.InJob:
				h = healthFor(reasonJob, "")
			case !n.member():
				h = healthFor(n.whyNoMember(h.Reason))
			case n.Known.Stale != nil:
				h = healthFor(reasonStaleEtcd, "")
			case disturbed && expected:
				h = healthFor(reasonJob, "during work on a control plane, "+h.Message)
			}
			if h.Status != lifecycle.Degraded || n.health.Status != lifecycle.Degraded {
				n.degraded = n.Asked
			}
			h.Hint = n.chooseHint(h)
			n.health = n.describe(h, power)
		}
		p.writeDiagnoses(c)
		for _, n := range c.nodes {
			results[n.ID()] = n.health
		}
	}
	return results
}

// notePower keeps what the BMC of the node has said.
func (n *node) notePower(power reading) {
	isOff := power.state == bmc.Off && (!n.mayCycle || power.staysOff())
	if isOff && power.at.After(n.Record.Since) { // no job waits that out
		n.InJob = false
	}

	if !n.silent() || n.Known.Hold == nil {
		n.behindBMC = power.facts
	}
}

// healthWithoutAnswer takes the remedy for another CA from the verdict.
func (n *node) healthWithoutAnswer(found []verdict.Finding, power reading, blind bool) api.NodeHealth {
	h := healthFor(n.diagnose(power, blind))
	if i := slices.IndexFunc(found, func(f verdict.Finding) bool { return f.Code == verdict.WrongCluster }); i >= 0 {
		h.Hint = found[i].Hint
	}
	return h
}

// chooseHint returns the remedy that needs no facts about other nodes.
func (n *node) chooseHint(h api.NodeHealth) string {
	isAtItsGoal := n.leftInMaintenance() && n.MachineConfig == "" && !n.GeneratesConfig()
	if h.Reason == reasonNotInstalled && n.Install && n.Known.Hold == nil && !isAtItsGoal {
		return "install it with " + advice.Install.Of(n.Cluster, n.Name).Inline()
	}

	return cmp.Or(h.Hint, reasons[h.Reason].hint.For(advice.Subject{Cluster: n.Cluster, Node: n.Name, Host: n.Running.Host}))
}

// resetGrace is how long a node may still answer after the order to wipe itself, while it stops its pods.
const resetGrace = 15 * time.Minute

// mayBeWiped reports whether a run has ordered a wipe, and has given the node no config since, which clears that time.
func (n *node) mayBeWiped() bool {
	told := n.Record.ToldToWipe
	return !told.IsZero() && n.answered.Before(told.Add(resetGrace))
}

// blind reports whether several members are silent and nothing else answers. The likeliest cause is this host's network.
func (p *Prober) blind() bool {
	silent := 0
	for _, n := range p.nodes {
		switch {
		case n.cluster.Listed, n.Running.State != talos.Unreachable && n.member():
			return false
		case n.silent() && n.member() && !n.InJob && n.Known.Hold == nil && n.Known.Stale == nil:
			silent++
		}
	}
	return silent > 1
}

// nodeGrace is longer than Kubernetes takes to notice a dead kubelet (--node-monitor-grace-period, 50 s).
const nodeGrace = 2 * time.Minute

// diagnose returns the reason and the detail for a member that does not answer.
func (n *node) diagnose(power reading, blind bool) (reason, detail string) {
	v, absence := n.Running, verdict.Absence(n.Name, n.Running).Code
	switch {
	case n.accessErr != nil:
		return reasonCredentials, n.accessErr.Error()
	case n.Talos == nil:
		return reasonCredentials, "the inventory sets neither talosconfig nor secretsBundle"
	case v.Host == "":
		return reasonNoAddress, ""
	case n.Foreign != "":
		return reasonWrongMachine, n.Foreign
	case absence == verdict.Maintenance:
		return reasonMaintenance, ""
	case absence == verdict.WrongCluster, absence == verdict.NoAccess:
		return reasonCredentials, v.Err.Error()
	case absence == verdict.Incomplete:
		return reasonIncomplete, v.Err.Error()
	case power.state == bmc.Off:
		return reasonPoweredOff, ""
	case blind && !power.isStarting() && !power.report.IsBeforeBoot():
		return reasonNoNetwork, ""
	case n.Object != nil && n.Object.Ready && time.Since(n.silentSince) > nodeGrace:
		return reasonTalosSilent, ""
	}
	return reasonNoAnswer, n.powerText(power)
}

func (n *node) powerText(power reading) string {
	switch {
	case n.BMC.Address == "":
		return "it has no BMC to report its power state"
	case n.Known.Hold != nil:
		return "its BMC is not queried during a hold"
	case power.isRejected:
		return "its BMC has rejected the password"
	case power.err != nil:
		return "its BMC did not report the power state: " + power.err.Error()
	case power.state == "":
		return "its BMC has not responded yet"
	case power.report.IsBeforeBoot():
		return power.report.Describe()
	}
	return "its BMC reports the power as " + string(power.state)
}

// whyNoMember returns the reason and the detail for a node that is not known as a member. Only evidence makes it
// NotMember (I14).
func (n *node) whyNoMember(diagnosis string) (reason, detail string) {
	switch {
	case !n.Known.Removed.IsZero():
		return reasonRemoved, ""
	case n.leftInMaintenance(), diagnosis == reasonMaintenance, n.cluster.Listed:
		return reasonNotInstalled, ""
	case diagnosis == reasonCredentials && (n.accessErr != nil || n.Talos != nil):
		return n.diagnose(reading{}, false)
	case diagnosis == reasonCredentials:
		return reasonNeverSeen, "the inventory sets neither talosconfig nor secretsBundle"
	}
	return reasonNeverSeen, ""
}

// describe adds to a verdict what the probe has seen.
func (n *node) describe(h api.NodeHealth, power reading) api.NodeHealth {
	h.Member, h.Held = n.member(), n.Known.Hold != nil
	if h.Status != lifecycle.Healthy {
		h.Machine = n.describeMachine(power)
	}
	if h.Member {
		h.Checked, h.Address = n.Asked.UTC(), n.Running.Host
	}
	if h.Status.Failing() {
		h.Since = cmp.Or(n.health.Since, h.Checked)
		if told := n.cluster.ledger[n.Name]; told.Status.Failing() {
			h.Since = told.Since
		}
	}
	switch {
	case n.Answers() && h.Member:
		h.Power, h.PowerSeen, h.Role, h.TalosVersion = string(bmc.On), h.Checked, n.Running.Role, n.Running.Version
		if object := n.Object; object != nil {
			h.KubernetesVersion = object.Kubelet
		}
	case power.state == bmc.On || power.state == bmc.Off:
		h.Power, h.PowerSeen = string(power.state), power.at.UTC()
	}
	return h
}
