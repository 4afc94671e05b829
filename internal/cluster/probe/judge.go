package probe

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/cluster/verdict"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/provisioner/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/web"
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
	reasonRemoved      = web.ReasonRemoved
	reasonJob          = "Job"
)

// reasons has the health, the summary and the remedy of each reason.
var reasons = map[string]struct {
	status  lifecycle.Health
	summary string
	hint    advice.Hint
}{
	"":                 {lifecycle.Healthy, "", nil},
	reasonPoweredOff:   {lifecycle.Down, "powered off", advice.Format("power it on, or silence it with %s", advice.Hold.OnNode("--reason", "repair"))},
	reasonNoAnswer:     {lifecycle.Down, "Talos does not respond", advice.Format("check its console and its network, or silence it with %s", advice.Hold.OnNode("--reason", "repair"))},
	reasonMaintenance:  {lifecycle.Down, "it is in maintenance mode", advice.Format("it has lost its machine config: reinstall it, or remove it with %s", advice.Remove.OnNode())},
	reasonWrongMachine: {lifecycle.Down, "another machine responds at its address", advice.Text("check its ip and its identity in the inventory")},
	reasonStaleEtcd:    {lifecycle.Down, "it has stale etcd data", nil}, // its remedy names the node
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
	reasonTalosSilent:  {lifecycle.Degraded, "Talos does not respond, but its Node is Ready", advice.Text("check the route and the firewall from this host to its port 50000")},
	reasonCredentials:  {lifecycle.HealthUnknown, "the daemon has no working credentials for it", advice.Text("give the daemon the cluster's talosconfig or secretsBundle, and run `provision reload`")},
	reasonNoNetwork:    {lifecycle.HealthUnknown, "no node of the site responds", advice.Text("check this host's network, and then the site's power")},
	reasonAPIDown:      {lifecycle.HealthUnknown, "Talos responds, but the Kubernetes API is down", advice.Text("check the control planes")},
	reasonNoAddress:    {lifecycle.HealthUnknown, "its address is unknown", advice.Text("add its ip to the inventory")},
	reasonIncomplete:   {lifecycle.HealthUnknown, "the Talos response was incomplete", nil},
	reasonNeverSeen:    {lifecycle.HealthUnknown, "it has never responded as a member", nil},
	reasonNotInstalled: {lifecycle.NotMember, "not installed", nil},
	reasonRemoved:      {lifecycle.NotMember, "removed from its cluster", nil},
	reasonJob:          {lifecycle.Progressing, "a job is in progress", nil},
}

// healthFor returns the health for a reason. The message is the summary, and the detail after a colon. completeHint adds the remedy.
func healthFor(reason, detail string) web.NodeHealth {
	v := reasons[reason]
	return web.NodeHealth{Status: v.status, Reason: reason, Message: strings.TrimSuffix(v.summary+": "+detail, ": "), Detail: detail}
}

// Working returns the health of a node that a job has begun to change since its probe.
func Working(h web.NodeHealth) web.NodeHealth {
	working := healthFor(reasonJob, "")
	h.Status, h.Reason, h.Message, h.Hint, h.Since = working.Status, working.Reason, working.Message, "", time.Time{}
	h.Detail, h.Restoring = "", false
	return h
}

// MayPowerOn reports whether a power-on is the remedy for a node that is off.
func MayPowerOn(h web.NodeHealth) bool { return h.Reason != reasonStaleEtcd }

func isLost(h web.NodeHealth) bool {
	return h.Reason == reasonNoAnswer || h.Reason == reasonMaintenance
}

// MayNetBoot reports whether a node runs no config, although it is powered on.
func MayNetBoot(h web.NodeHealth) bool {
	isOn := h.Power == string(bmc.On) || h.Reason == reasonMaintenance
	return isLost(h) && isOn && !h.Held
}

// Summary returns what all nodes with a reason have in common, or "".
func Summary(reason string) string { return reasons[reason].summary }

// member reports whether the node belongs to its cluster, whether it answers or not.
func (n *node) member() bool {
	if !n.known.Removed.IsZero() {
		return n.answered.After(n.known.Removed)
	}
	if n.leftInMaintenance() {
		return n.answered.After(n.record.Since)
	}
	return n.known.Installed() != "" || !n.answered.IsZero() || n.object() != nil
}

// leftInMaintenance reports whether a run has seen the machine without a config, and has given it none.
func (n *node) leftInMaintenance() bool {
	return n.record.SeenInMaintenance && n.known.Installed() == ""
}

// judge concludes the health of each node from the answers of this sweep.
func (p *Prober) judge() map[string]web.NodeHealth {
	results, blind := make(map[string]web.NodeHealth, len(p.nodes)), p.blind()
	for _, c := range p.clusters {
		findings := c.judge()
		// Work on a control plane can take etcd and the API away from the other nodes.
		disturbed := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.controlPlane && n.working })
		for _, n := range c.nodes {
			power := p.power.of(n.ID())
			h := healthOf(findings[n.Name])
			if !n.answers() {
				h = n.healthWithoutAnswer(findings[n.Name], power, blind)
			}
			if n.answers() && (n.known.Removed.IsZero() || h.Status == lifecycle.Healthy) { // a removed node may boot its old disk
				n.answered = n.probed
			}
			expected := h.Reason == reasonAPIDown || h.Status == lifecycle.Degraded && !c.ledger[n.Name].Status.Failing()
			switch {
			case n.working:
				h = healthFor(reasonJob, "")
			case !n.member():
				h = healthFor(n.whyNoMember(h.Reason))
			case n.known.Stale != nil:
				h = healthFor(reasonStaleEtcd, "")
				h.Hint = n.known.Stale.Remedy(n.Cluster, n.Name)
			case disturbed && expected:
				h = healthFor(reasonJob, "during work on a control plane, "+h.Message)
			}
			if h.Status != lifecycle.Degraded || n.health.Status != lifecycle.Degraded {
				n.degraded = n.probed
			}
			h.Hint = n.completeHint(h)
			n.health = n.describe(h, power)
		}
		p.adviseOnEtcd(c)
		for _, n := range c.nodes {
			results[n.ID()] = n.health
		}
	}
	return results
}

// healthWithoutAnswer takes the remedy for another CA from the verdict.
func (n *node) healthWithoutAnswer(found []verdict.Finding, power reading, blind bool) web.NodeHealth {
	h := healthFor(n.diagnose(power, blind))
	if i := slices.IndexFunc(found, func(f verdict.Finding) bool { return f.Code == verdict.WrongCluster }); i >= 0 {
		h.Hint = found[i].Hint
	}
	return h
}

// completeHint returns the usual remedy unless there is a specific one, and adds the way out for a dead one while etcd has the quorum for it.
func (n *node) completeHint(h web.NodeHealth) string {
	isSilent := h.Reason == reasonPoweredOff || h.Reason == reasonNoAnswer
	if isSilent && n.mayBeWiped() {
		finish := advice.Install.Of(n.Cluster, n.Name).With("--reinstall", n.Name).String()
		return "the unfinished reinstallation " + n.record.Run + " has told it to wipe its system disk: unless it has run since, install it with `" + finish + "`"
	}
	hint := cmp.Or(h.Hint, reasons[h.Reason].hint.For(advice.Subject{Cluster: n.Cluster, Node: n.Name, Host: n.vitals.Host}))
	if h.Reason == reasonNotInstalled && n.Install && n.known.Hold == nil {
		return "install it with " + advice.Install.Of(n.Cluster, n.Name).Inline()
	}
	if isLost(h) {
		hint = cmp.Or(n.known.FallbackRemedy(), hint)
	}
	if isSilent && n.isHeldByOperator() && h.Hint == "" {
		return verdict.HeldHint(n.Cluster, n.Name)
	}
	if isSilent && n.cluster.etcd.Leader() != "" {
		hint += "; " + verdict.DeadHint(n.Cluster, n.Name)
	}
	return hint
}

// isHeldByOperator is false for the hold of a removal, which nobody should be told to release.
func (n *node) isHeldByOperator() bool { return n.known.Hold != nil && !n.known.Hold.Removed }

// resetGrace is how long a node may still answer after the order to wipe itself, while it stops its pods.
const resetGrace = 15 * time.Minute

// mayBeWiped reports whether a run has ordered a wipe, and has given the node no config since, which clears that time.
func (n *node) mayBeWiped() bool {
	told := n.record.ToldToWipe
	return !told.IsZero() && n.answered.Before(told.Add(resetGrace))
}

// blind reports whether several members are silent and nothing else answers. The likeliest cause is this host's network.
func (p *Prober) blind() bool {
	silent := 0
	for _, n := range p.nodes {
		switch {
		case n.cluster.objects != nil, n.vitals.State != talos.Unreachable && n.member():
			return false
		case n.silent() && n.member() && !n.working && n.known.Hold == nil && n.known.Stale == nil:
			silent++
		}
	}
	return silent > 1
}

// nodeGrace is longer than Kubernetes takes to notice a dead kubelet (--node-monitor-grace-period, 50 s).
const nodeGrace = 2 * time.Minute

// diagnose returns the reason and the detail for a member that does not answer.
func (n *node) diagnose(power reading, blind bool) (reason, detail string) {
	v, absence := n.vitals, verdict.Absence(n.Name, n.vitals.Running).Code
	switch {
	case n.accessErr != nil:
		return reasonCredentials, n.accessErr.Error()
	case n.talos == nil:
		return reasonCredentials, "the inventory sets neither talosconfig nor secretsBundle"
	case v.Host == "":
		return reasonNoAddress, ""
	case n.foreign != "":
		return reasonWrongMachine, n.foreign
	case absence == verdict.Maintenance:
		return reasonMaintenance, ""
	case absence == verdict.WrongCluster, absence == verdict.NoAccess:
		return reasonCredentials, v.Err.Error()
	case absence == verdict.Incomplete:
		return reasonIncomplete, v.Err.Error()
	case power.state == bmc.Off:
		return reasonPoweredOff, ""
	case blind:
		return reasonNoNetwork, ""
	case n.object() != nil && n.object().Ready && time.Since(n.silentSince) > nodeGrace:
		return reasonTalosSilent, ""
	}
	return reasonNoAnswer, n.powerText(power)
}

func (n *node) powerText(power reading) string {
	switch {
	case n.BMC.Address == "":
		return "it has no BMC to report its power state"
	case n.known.Hold != nil:
		return "its BMC is not queried during a hold"
	case errors.Is(power.err, bmc.ErrUnauthorized):
		return "its BMC rejected the password, which is not retried until `provision reload`"
	case power.err != nil:
		return "its BMC did not report the power state: " + power.err.Error()
	case power.state == "":
		return "its BMC has not responded yet"
	}
	return "its BMC reports the power as " + string(power.state)
}

// whyNoMember returns the reason and the detail for a node that is not known as a member. Only evidence makes it
// NotMember (I14).
func (n *node) whyNoMember(diagnosis string) (reason, detail string) {
	switch {
	case !n.known.Removed.IsZero():
		return reasonRemoved, ""
	case n.leftInMaintenance(), diagnosis == reasonMaintenance, n.cluster.objects != nil:
		return reasonNotInstalled, ""
	case diagnosis == reasonCredentials && (n.accessErr != nil || n.talos != nil):
		return n.diagnose(reading{}, false)
	case diagnosis == reasonCredentials:
		return reasonNeverSeen, "the inventory sets neither talosconfig nor secretsBundle"
	}
	return reasonNeverSeen, ""
}

// describe adds to a verdict what the probe has seen.
func (n *node) describe(h web.NodeHealth, power reading) web.NodeHealth {
	h.Member, h.Held = n.member(), n.known.Hold != nil
	if h.Member {
		h.Checked, h.Address = n.probed.UTC(), n.vitals.Host
	}
	if h.Status.Failing() {
		h.Since = cmp.Or(n.health.Since, h.Checked)
		if told := n.cluster.ledger[n.Name]; told.Status.Failing() {
			h.Since = told.Since
		}
	}
	switch {
	case n.answers() && h.Member:
		h.Power, h.PowerSeen, h.Role, h.TalosVersion = string(bmc.On), h.Checked, n.vitals.Role, n.vitals.Version
		if object := n.object(); object != nil {
			h.KubernetesVersion = object.Kubelet
		}
	case power.state == bmc.On || power.state == bmc.Off:
		h.Power, h.PowerSeen = string(power.state), power.at.UTC()
	}
	return h
}
