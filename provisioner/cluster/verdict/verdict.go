// Package verdict judges the health of a running cluster (I23). Package sweep collects the facts, for the probes, the gates of a
// rollout and `cluster health`. Drift is no part of health.
package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Status is the health of a cluster, or what one finding means for it. The values are part of the API.
type Status string

// The statuses. A finding that is Healthy is a warning.
const (
	Healthy   Status = "Healthy"
	Unknown   Status = "Unknown"
	Unhealthy Status = "Unhealthy"
)

// Code names a kind of finding. The codes are part of the API, and those that can block a rollout are also an finding.Code.
type Code string

// The codes.
const (
	Unreachable   Code = "unreachable"
	Maintenance   Code = "in-maintenance"
	WrongCluster  Code = "wrong-cluster"
	WrongMachine  Code = "wrong-machine"
	NoAccess      Code = "no-access"
	Incomplete    Code = "incomplete"
	NotRunning    Code = "not-running"
	NotRegistered Code = "node-not-registered"
	NotReady      Code = "node-not-ready"
	Pressure      Code = "node-pressure"
	NodeUnknown   Code = "node-unknown"
	APIDown       Code = "kubernetes-unreachable"
	Failing       Code = "controller-failing"
	Retrying      Code = "controller-retrying"
	Diagnostic    Code = "diagnostic"
	Cordoned      Code = api.IssueCordoned
	Unbooted      Code = "unbooted-installation"

	ForeignCordon   Code = "cordoned"
	StorageDegraded Code = "storage-degraded"

	EndpointDead Code = api.IssueEndpointDead
	NoAPIRoute   Code = "no-route-to-kubernetes"

	HardwareFault Code = api.IssueHardwareFault
	BMCKey        Code = api.IssueBMCKey
	BMCLogin      Code = api.IssueBMCLogin
	VolumeFailed  Code = api.IssueVolumeFailed
	BIOSDiffers   Code = "bios-differs"

	NetworkPodFailing  Code = "network-pod-failing"
	NetworkPodsUnknown Code = "network-pods-unknown"
	NoPodCIDR          Code = "no-pod-cidr"

	EtcdUnreachable Code = "etcd-unreachable"
	EtcdMembers     Code = "etcd-members"
	EtcdLearner     Code = "etcd-learner"
	EtcdAlarm       Code = "etcd-alarm"
	EtcdErrors      Code = "etcd-errors"
	EtcdNoLeader    Code = "etcd-no-leader"
	EtcdLeaders     Code = "etcd-leaders-differ"
	EtcdLag         Code = "etcd-lag"
	EtcdSize        Code = "etcd-size"

	Expires Code = "certificate-expires"
	Expired Code = "certificate-expired"

	Rotating Code = "rotation-unfinished"

	Removed Code = "node-removed"
)

// meanings has the status and the remedy of each code.
var meanings = map[Code]struct {
	status Status
	hint   advice.Hint
}{
	Unreachable:   {Unhealthy, advice.Text("check its power, its console and its network")},
	Maintenance:   {Unhealthy, advice.Format("it has no machine config: install it with %s", advice.Install.OnCluster())},
	WrongCluster:  {Unknown, advice.Format("fix its address in the inventory, or use the talosconfig of its cluster; after `talosctl rotate-ca`, %s", importHint)},
	WrongMachine:  {Unhealthy, advice.Text("check its ip and its identity in the inventory")},
	NoAccess:      {Unknown, advice.Text("check the cluster's talosconfig or secretsBundle")},
	Incomplete:    {Unknown, nil},
	NotRunning:    {Unhealthy, advice.Format("check %s and %s", advice.Talosctl("get", "machinestatus"), advice.Talosctl("services"))},
	NotRegistered: {Unhealthy, advice.Format("check %s", advice.Talosctl("logs", "kubelet"))},
	NotReady:      {Unhealthy, advice.Format("check `kubectl describe node`, the CNI, and %s", advice.Talosctl("logs", "kubelet"))},
	Pressure:      {Unhealthy, pressureHint},
	NodeUnknown:   {Unknown, advice.Text("check `kubectl get nodes`")},
	APIDown:       {Unknown, advice.Text("check the control planes")},
	Failing:       {Unhealthy, advice.Format("it may not survive a reboot: fix its machine config, and run %s; %s", advice.ConfigApply.OnCluster(), controllerLogHint)},
	Retrying:      {Unknown, advice.Text("wait: a controller retries within 90 seconds")},
	Diagnostic:    {Unhealthy, advice.Format("%s has the details; if its machine config is the cause, fix it and run %s", advice.Talosctl("get", "diagnostics", "-o", "yaml"), advice.ConfigApply.OnCluster())},
	Cordoned:      {Healthy, advice.Format("if no job is changing it, %s continues the stopped one, or uncordons it", advice.Resume.OnCluster())},
	Unbooted:      {Healthy, advice.Format("unless a rollout is about to reboot it, %s", DiscardHint)},

	ForeignCordon:   {Healthy, nil}, // the remedy names its Node
	StorageDegraded: {Healthy, advice.Text("wait until the storage has recovered, or repair it, before a job drains a node")},

	EndpointDead: {Healthy, advice.Text("repair its DNS name, its load balancer or its VIP")},
	NoAPIRoute:   {Healthy, advice.Text("give this host a route to the endpoint, or run those jobs with --no-drain")},

	HardwareFault: {Healthy, PartsHint},
	BMCKey:        {Healthy, pinHint},
	BMCLogin:      {Healthy, advice.Text("only work that needs the BMC fails; correct the password, or bmc.username")},
	VolumeFailed:  {Healthy, advice.Format("pods that use it cannot start: check its disk and its selector; %s has the details", advice.Talosctl("get", "volumestatus", "-o", "yaml"))},
	BIOSDiffers:   {Healthy, nil},

	NetworkPodFailing:  {Unhealthy, advice.Format("if a change of the machine config is the cause, revert it and run %s, with --no-health if Talos' own check waits for the pod", advice.ConfigApply.OnCluster())},
	NoPodCIDR:          {Unhealthy, podCIDRHint},
	NetworkPodsUnknown: {Healthy, advice.Text("check `kubectl get pods --all-namespaces`")},

	EtcdUnreachable: {Unhealthy, advice.Text("check `talosctl etcd status` and `talosctl logs etcd` on the control planes")},
	EtcdMembers:     {Unhealthy, advice.Text("only the control planes may be members, and all of them must be: check `talosctl etcd members`, and remove other members with `talosctl etcd remove-member`")},
	EtcdLearner:     {Unhealthy, advice.Text("wait until the member is promoted; it does not vote yet")},
	EtcdAlarm:       {Unhealthy, advice.Format("for NOSPACE, run %s; for CORRUPT, reinstall the member's node, and then run `talosctl etcd alarm disarm`", advice.Defrag.OnCluster())},
	EtcdErrors:      {Unhealthy, advice.Text("check `talosctl etcd status` and the etcd logs")},
	EtcdNoLeader:    {Unhealthy, advice.Text("etcd has no quorum: check the etcd logs of the control planes before anything else")},
	EtcdLeaders:     {Unhealthy, advice.Text("wait until the election ends; if the leaders still differ, check the network between the control planes")},
	EtcdLag:         {Unhealthy, advice.Text("wait until the member has caught up; if it does not, check its disk and its network")},
	EtcdSize:        {Healthy, defragHint},

	Expires: {Healthy, nil}, // the remedy depends on the certificate
	Expired: {Unhealthy, nil},

	Rotating: {Healthy, advice.Format("unless it is running, continue it with %s", advice.Rotate.OnCluster())},

	Removed: {Healthy, nil}, // see WarnOfRemoved
}

var pressureHint = advice.Format("its kubelet evicts pods and refuses new ones: check `kubectl describe node`; "+
	"for DiskPressure, %s shows what fills the disk, such as a local volume; otherwise check the eviction thresholds in its machine config",
	advice.Talosctl("usage", "--humanize", "--depth", "2", "/var"))

// Hint returns the usual remedy for a code.
func (c Code) Hint() advice.Hint { return meanings[c].hint }

// Finding is one reason why a cluster is not healthy, or a warning. It contains no secret.
type Finding struct {
	Code   Code   `json:"code"`
	Status Status `json:"status"`
	// Node is empty for a finding about the whole cluster.
	Node string `json:"node,omitempty"`
	// Subject tells the findings of one node and code apart: a controller, a diagnostic, an alarm or a certificate.
	Subject string `json:"subject,omitempty"`
	Text    string `json:"text"`
	// Hint is complete in a Verdict. Before that, an empty one stands for the usual remedy of the code.
	Hint string `json:"hint,omitempty"`
}

func find(code Code, node, format string, args ...any) Finding {
	return Finding{Code: code, Status: meanings[code].status, Node: node, Text: fmt.Sprintf(format, args...)}
}

// WarnOfRemoved returns the warning about a node that has left its cluster, and whose file still has install: true.
func WarnOfRemoved(node string) Finding {
	f := find(Removed, node, "it was removed, and its file still has install: true")
	f.Hint = "delete its file, or set install: false"

	return f
}

// Advise returns the remedy of a finding, with the names of its subject.
func Advise(f Finding, s advice.Subject) string { return cmp.Or(f.Hint, f.Code.Hint().For(s)) }

func (f Finding) about(subject string) Finding {
	f.Subject = subject
	return f
}

// Observation is what the members of a cluster have reported at one moment.
type Observation struct {
	Cluster string
	Time    time.Time
	Nodes   []Node
	Etcd    Etcd
	Network Network
	// StorageFaults says what the storage operators report as degraded, or is "".
	StorageFaults string
	// Listed means that the Kubernetes API has listed the Nodes. Otherwise each Talos reports on its own Node.
	Listed bool
	// EndpointErr says why they were not listed at the URL Endpoint. With Listed, a control plane's own API has done that.
	Endpoint    string
	EndpointErr error
	// Partial means that the cluster may have control planes that were not observed.
	Partial bool
	// RotationPass is that of an unfinished rotation of its secrets, or "".
	RotationPass string
}

// Verdict is the health of a cluster.
type Verdict struct {
	Status       Status
	Findings     []Finding
	Databases    []Database
	Certificates []talos.Certificate
}

// Judge applies all rules.
func Judge(o Observation) Verdict {
	v := Verdict{Databases: o.Databases(), Certificates: o.Certificates()}
	etcd := o.Etcd.Findings(o.controlPlanes(), MaxRaftLag)
	if o.Etcd.Err != nil { // without a quorum, each member still tells its own state
		etcd = append(etcd, slices.DeleteFunc(statusFindings(o.controlPlanes(), o.Etcd, MaxRaftLag), func(f Finding) bool { return f.Code == EtcdMembers })...)
	}
	if o.Partial || len(o.controlPlanes()) == 0 {
		etcd = slices.DeleteFunc(etcd, func(f Finding) bool { return f.Node == "" && (f.Code == EtcdMembers || f.Code == EtcdUnreachable) })
	}
	allReject := o.AllReject()
	apiDown, hosts := o.apiDown(), make(map[string]string, len(o.Nodes))
	installed := make(map[string]bool, len(o.Nodes))
	for _, n := range o.Nodes {
		hosts[n.Name] = n.Talos.Host
		installed[n.Name] = n.Installed
		n.Installed = n.Installed || allReject
		v.Findings = append(v.Findings, n.findings(o.Cluster, o.Listed, apiDown)...)
		v.Findings = append(v.Findings, slices.Concat(n.findHardwareFaults(), n.findAccessFaults(), n.findFailedVolumes(), n.findCordons())...)
		if !n.answers() { // that says it all
			etcd = slices.DeleteFunc(etcd, func(f Finding) bool { return f.Node == n.Name })
		}
	}
	if !slices.ContainsFunc(o.Nodes, func(n Node) bool { return n.ControlPlane && n.answers() }) {
		etcd = nil
	}
	v.Findings = slices.Concat(v.Findings, o.withRemedies(etcd), o.podCIDRFindings(), o.networkFindings(), o.Warnings(), o.rotationFindings(), o.storageFindings())
	v.Findings = append(v.Findings, o.findEndpointFaults()...)
	for i, f := range v.Findings {
		f.Hint = Advise(f, advice.Subject{Cluster: o.Cluster, Node: f.Node, Host: hosts[f.Node]})
		if f.Code == BMCKey {
			f.Hint = pinHint.For(advice.Subject{Cluster: o.Cluster, Node: o.foldUnknownKeys()})
		}
		if f.Code == Unreachable && !installed[f.Node] { // it may wait in maintenance mode at a leased address
			f.Hint = "if it is not installed yet, " + advice.Plan.Of(o.Cluster).Inline() + " shows what it lacks; otherwise " + f.Hint
		}
		v.Findings[i] = f
	}
	v.Status = StatusOf(v.Findings)
	return v
}

func (o Observation) subject() advice.Subject { return advice.Subject{Cluster: o.Cluster} }

// StatusOf returns the gravest status of some findings.
func StatusOf(found []Finding) Status {
	for _, status := range []Status{Unhealthy, Unknown} {
		if slices.ContainsFunc(found, func(f Finding) bool { return f.Status == status }) {
			return status
		}
	}
	return Healthy
}

// Warnings returns what will make the cluster unhealthy unless somebody acts, and the certificates that have expired.
func (o Observation) Warnings() []Finding { return append(o.sizeFindings(), o.expiryFindings()...) }

// storageFindings shows what a rollout would wait for. It is only a warning, because the nodes themselves are healthy.
func (o Observation) storageFindings() []Finding {
	if o.StorageFaults == "" {
		return nil
	}

	return []Finding{find(StorageDegraded, "", "%s", o.StorageFaults)}
}

func (o Observation) controlPlanes() (names []string) {
	for _, n := range o.Nodes {
		if n.ControlPlane {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// apiDown reports whether no API server runs. If one does and only this host cannot reach it, each Talos still knows
// whether its Node is Ready. Without one, that knowledge is stale.
func (o Observation) apiDown() bool {
	serves := func(n Node) bool {
		if n.ControlPlane && (n.Talos.Reached && n.Talos.Err != nil || !n.Talos.Reached && Absence(n.Name, n.Talos).Status == Unknown) {
			return true // as far as is known (I14)
		}
		return o.hasWorkingAPI(n)
	}
	return !o.Listed && !o.Partial && len(o.controlPlanes()) > 0 && !slices.ContainsFunc(o.Nodes, serves)
}

func (o Observation) hasWorkingAPI(n Node) bool {
	status := o.Etcd.Status[n.Name]

	return n.ServesAPI() && status.Err == nil && status.Leader != 0
}
