package probe

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc"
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
	reasonNotReady     = "NodeNotReady"
	reasonTalosSilent  = "TalosUnreachable"
	reasonCredentials  = "NoCredentials"
	reasonNoNetwork    = "NoNetwork"
	reasonAPIDown      = "KubernetesAPIDown"
	reasonNoAddress    = "NoAddress"
	reasonIncomplete   = "IncompleteAnswer"
	reasonNeverSeen    = "NeverSeen"
	reasonNotInstalled = "NotInstalled"
	reasonRemoved      = "Removed"
	reasonJob          = "Job"
)

// verdicts has the health, the summary and the remedy of each reason.
var verdicts = map[string]struct {
	status        lifecycle.Health
	summary, hint string
}{
	"":                 {lifecycle.Healthy, "", ""},
	reasonPoweredOff:   {lifecycle.Down, "powered off", "power it on, or silence it with `provision hold NODE --reason TEXT`"},
	reasonNoAnswer:     {lifecycle.Down, "Talos does not respond", "check its console and its network, or silence it with `provision hold NODE --reason TEXT`"},
	reasonMaintenance:  {lifecycle.Down, "it is in maintenance mode", "it has lost its machine config: reinstall it, or remove it with `provision remove NODE --dead`"},
	reasonWrongMachine: {lifecycle.Down, "another machine responds at its address", "check its ip and its identity in the inventory"},
	reasonStaleEtcd:    {lifecycle.Down, "it has stale etcd data", ""}, // its remedy names the node
	reasonStage:        {lifecycle.Degraded, "Talos is not in the running stage", "check `talosctl dashboard` on it"},
	reasonEtcd:         {lifecycle.Degraded, "its etcd member is unhealthy", "check `talosctl etcd status` and `talosctl logs etcd` on it"},
	reasonAPIServer:    {lifecycle.Degraded, "its kube-apiserver is not ready", "check `talosctl get staticpodstatus` on it"},
	reasonNotReady:     {lifecycle.Degraded, "its Node is not Ready", "check `kubectl describe node`, the CNI, and `talosctl logs kubelet`"},
	reasonTalosSilent:  {lifecycle.Degraded, "Talos does not respond, but its Node is Ready", "check the route and the firewall from this host to its port 50000"},
	reasonCredentials:  {lifecycle.HealthUnknown, "the daemon has no working credentials for it", "give the daemon the cluster's talosconfig or secretsBundle, and run `provision reload`"},
	reasonNoNetwork:    {lifecycle.HealthUnknown, "no node of the site responds", "check this host's network, and then the site's power"},
	reasonAPIDown:      {lifecycle.HealthUnknown, "Talos responds, but the Kubernetes API is down", "check the control planes"},
	reasonNoAddress:    {lifecycle.HealthUnknown, "its address is unknown", "add its ip to the inventory"},
	reasonIncomplete:   {lifecycle.HealthUnknown, "the Talos response was incomplete", ""},
	reasonNeverSeen:    {lifecycle.HealthUnknown, "it has never responded as a member", ""},
	reasonNotInstalled: {lifecycle.NotMember, "not installed", ""},
	reasonRemoved:      {lifecycle.NotMember, "removed from its cluster", ""},
	reasonJob:          {lifecycle.Progressing, "a job is in progress", ""},
}

// verdict returns the health for a reason. The message is the summary, and the detail after a colon.
func verdict(reason, detail string) web.NodeHealth {
	v := verdicts[reason]
	return web.NodeHealth{Status: v.status, Reason: reason, Message: strings.TrimSuffix(v.summary+": "+detail, ": "), Detail: detail, Hint: v.hint}
}

// Working returns the health of a node that a job has begun to change since its probe.
func Working(h web.NodeHealth) web.NodeHealth {
	working := verdict(reasonJob, "")
	h.Status, h.Reason, h.Message, h.Hint, h.Since = working.Status, working.Reason, working.Message, "", time.Time{}
	h.Detail, h.Restoring = "", false
	return h
}

// MayPowerOn reports whether a power-on is the remedy for a node that is off.
func MayPowerOn(h web.NodeHealth) bool { return h.Reason != reasonStaleEtcd }

// Summary returns what all nodes with a reason have in common, or "".
func Summary(reason string) string { return verdicts[reason].summary }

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
		apiDown := c.apiDown()
		// Work on a control plane can take etcd and the API away from the other nodes.
		disturbed := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.controlPlane && n.working })
		for _, n := range c.nodes {
			power := p.power.of(n.ID())
			h := verdict(n.diagnose(power, blind, apiDown))
			if n.answers() && (n.known.Removed.IsZero() || h.Status == lifecycle.Healthy) { // a removed node may boot its old disk
				n.answered = n.probed
			}
			expected := h.Reason == reasonAPIDown || h.Status == lifecycle.Degraded && !c.ledger[n.Name].Status.Failing()
			switch {
			case n.working:
				h = verdict(reasonJob, "")
			case !n.member():
				h = verdict(n.whyNoMember(h.Reason))
			case n.known.Stale != nil:
				h = verdict(reasonStaleEtcd, "")
				h.Hint = n.known.Stale.Remedy(n.Cluster, n.Name)
			case disturbed && expected:
				h = verdict(reasonJob, "during work on a control plane, "+h.Message)
			}
			if h.Status != lifecycle.Degraded || n.health.Status != lifecycle.Degraded {
				n.degraded = n.probed
			}
			n.health = n.describe(h, power)
		}
		p.adviseOnEtcd(c)
		for _, n := range c.nodes {
			results[n.ID()] = n.health
		}
	}
	return results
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

// diagnose returns the reason and the detail for a node, if it is a member.
func (n *node) diagnose(power reading, blind, apiDown bool) (reason, detail string) {
	v := n.vitals
	switch {
	case n.accessErr != nil:
		return reasonCredentials, n.accessErr.Error()
	case n.talos == nil:
		return reasonCredentials, "the inventory sets neither talosconfig nor secretsBundle"
	case v.Host == "":
		return reasonNoAddress, ""
	case n.answers():
		return n.examine(apiDown)
	case n.foreign != "":
		return reasonWrongMachine, n.foreign
	case v.State == talos.Maintenance:
		return reasonMaintenance, ""
	case v.WrongPKI, errors.Is(v.Err, talos.ErrAccessExpired), errors.Is(v.Err, talos.ErrNotAuthorized):
		return reasonCredentials, v.Err.Error()
	case v.State == talos.Configured:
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

// examine returns the reason and the detail for a node that answers.
func (n *node) examine(apiDown bool) (reason, detail string) {
	v := n.vitals
	registered, ready := v.Kubernetes.Registered, v.Kubernetes.Ready
	if object := n.object(); n.cluster.objects != nil {
		registered, ready = object != nil, object != nil && object.Ready
	}
	switch {
	case v.Err != nil:
		return reasonIncomplete, v.Err.Error()
	case v.ControlPlane() && n.etcdProblem() != "":
		return reasonEtcd, n.etcdProblem()
	case v.Stage != "running":
		return reasonStage, "it is " + v.Stage
	case n.apiServerDown():
		return reasonAPIServer, ""
	case v.Kubernetes.Unregistered: // its machine config says so
		return "", ""
	case apiDown:
		return reasonAPIDown, ""
	case !registered:
		return reasonNotReady, "it is not registered"
	case !ready:
		return reasonNotReady, ""
	}
	return "", ""
}

// etcdProblem says what is wrong with the etcd member of a control plane, or returns "".
func (n *node) etcdProblem() string {
	switch v := n.vitals; {
	case v.Etcd.State != "Running":
		return fmt.Sprintf("the service is %s (%s)", cmp.Or(v.Etcd.State, "missing"), v.Etcd.Message)
	case v.MemberErr != nil:
		return "it does not report its status"
	case v.Member.Leader == 0:
		return "it has no leader"
	case len(v.Member.Errors) > 0:
		return strings.Join(v.Member.Errors, "; ")
	case v.Member.Learner:
		return "it is a learner"
	case v.Etcd.HealthKnown && !v.Etcd.Healthy:
		return "it fails the Talos health check"
	}
	return ""
}

func (n *node) apiServerDown() bool { return slices.Contains(n.vitals.UnreadyPods, talos.APIServer) }

// whyNoMember returns the reason and the detail for a node that is not known as a member. Only evidence makes it
// NotMember (I14).
func (n *node) whyNoMember(diagnosis string) (reason, detail string) {
	switch {
	case !n.known.Removed.IsZero():
		return reasonRemoved, ""
	case n.leftInMaintenance(), diagnosis == reasonMaintenance, n.cluster.objects != nil:
		return reasonNotInstalled, ""
	case diagnosis == reasonCredentials && (n.accessErr != nil || n.talos != nil):
		return n.diagnose(reading{}, false, false)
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
