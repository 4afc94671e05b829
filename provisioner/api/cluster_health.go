package api

import (
	"cmp"
	"slices"
	"time"
)

// ClusterStatus is the health of a whole cluster. Drift is no part of it.
type ClusterStatus string

// The values of ClusterStatus.
const (
	ClusterHealthy   ClusterStatus = "Healthy"
	ClusterUnhealthy ClusterStatus = "Unhealthy"
	ClusterUnknown   ClusterStatus = "Unknown"
	// ClusterProgressing means that a job is changing a node, and nothing else is wrong.
	ClusterProgressing ClusterStatus = "Progressing"
)

// ClusterHealth is the verdict on a cluster.
type ClusterHealth struct {
	Cluster      string        `json:"cluster"`
	Status       ClusterStatus `json:"status"`
	Checked      time.Time     `json:"checked,omitzero"`
	Findings     []HealthIssue `json:"findings,omitempty"`
	Etcd         []EtcdSize    `json:"etcd,omitempty"`
	Certificates []Expiry      `json:"certificates,omitempty"`
	// Quorum is held or lost. It is empty if that is unknown.
	Quorum Quorum `json:"quorum,omitempty"`
	// Moved is drift that only a probe finds. It does not count towards Status.
	Moved []MovedNode `json:"moved,omitempty"`
}

// MovedNode is a member that runs at another address than its ip.
type MovedNode struct {
	Node    string `json:"node"`
	Address string `json:"address"`
	// IP is the value in its File.
	IP   string `json:"ip"`
	File string `json:"file"`
	// MissingMAC is that of the NIC to which its machine config gives the ip, if the machine lacks that NIC. It stands in MACFile.
	MissingMAC string `json:"missingMAC,omitempty"`
	MACFile    string `json:"macFile,omitempty"`
	// MACs are those that the machine has.
	MACs []string `json:"macs,omitempty"`
}

// The codes of a HealthIssue that views treat apart. Package verdict has all of them.
const (
	IssueCordoned      = "cordoned-by-provision"
	IssueHardwareFault = "hardware-fault"
	IssueBMCKey        = "bmc-key"
	IssueBMCLogin      = "bmc-login"
	IssueVolumeFailed  = "volume-failed"
	IssueEndpointDead  = "endpoint-dead"
)

// HealthIssue is one reason why a cluster is not healthy. With the status Healthy, it is a warning.
type HealthIssue struct {
	// Code is stable. Text and Hint are for people.
	Code   string        `json:"code"`
	Status ClusterStatus `json:"status"`
	// Node is empty if it concerns the whole cluster.
	Node string `json:"node,omitempty"`
	// Subject is a controller, a static pod, a diagnostic, an alarm, a certificate, a volume or an endpoint.
	Subject string `json:"subject,omitempty"`
	Text    string `json:"text"`
	Hint    string `json:"hint,omitempty"`
}

// IsBlocker reports whether the condition of the cluster has the issue.
func (i HealthIssue) IsBlocker() bool {
	return i.Status == ClusterUnhealthy || i.Code == IssueCordoned || i.Degrades()
}

// Degrades reports whether the issue is a warning that needs an operator, although the nodes work.
func (i HealthIssue) Degrades() bool {
	return slices.Contains([]string{IssueEndpointDead, IssueBMCKey, IssueBMCLogin, IssueVolumeFailed}, i.Code)
}

// EtcdSize is the database of one etcd member, in bytes. Quota is 0 if it is unknown or unlimited.
type EtcdSize struct {
	Node  string `json:"node"`
	Size  int64  `json:"size"`
	InUse int64  `json:"inUse"`
	Quota int64  `json:"quota,omitempty"`
}

// Expiry is the end of the client certificate (talosconfig) or of a CA (talos-ca, kubernetes-ca, aggregator-ca, etcd-ca).
type Expiry struct {
	Name     string    `json:"name"`
	NotAfter time.Time `json:"notAfter"`
}

// FullestEtcd returns the member that is closest to its quota, or else the largest. found is false if none has reported.
func (h ClusterHealth) FullestEtcd() (fullest EtcdSize, found bool) {
	if len(h.Etcd) == 0 {
		return EtcdSize{}, false
	}
	return slices.MaxFunc(h.Etcd, func(a, b EtcdSize) int {
		return cmp.Or(cmp.Compare(a.share(), b.share()), cmp.Compare(a.Size, b.Size))
	}), true
}

func (e EtcdSize) share() float64 {
	if e.Quota == 0 {
		return 0
	}
	return float64(e.Size) / float64(e.Quota)
}

// Notices returns the findings that the health of no node shows: those about the whole cluster, and the warnings.
// Of a warning that several nodes have with the same remedy, it returns the first.
func (h ClusterHealth) Notices() (notices []HealthIssue) {
	for _, f := range h.Findings {
		alike := func(o HealthIssue) bool { return o.Code == f.Code && o.Subject == f.Subject && o.Hint == f.Hint }
		if f.Node == "" || f.Status == ClusterHealthy && !slices.ContainsFunc(notices, alike) {
			notices = append(notices, f)
		}
	}
	return notices
}

// ListBMCWarnings returns the warnings about running nodes that only a reading of their BMCs can find.
func (h ClusterHealth) ListBMCWarnings() []HealthIssue {
	return slices.DeleteFunc(slices.Clone(h.Findings), func(f HealthIssue) bool {
		return f.Code != IssueHardwareFault && f.Code != IssueBMCKey && f.Code != IssueBMCLogin
	})
}

// ListHardwareFaults returns one warning for each running node whose BMC reports a faulty part.
func (h ClusterHealth) ListHardwareFaults() []HealthIssue {
	return slices.DeleteFunc(slices.Clone(h.Findings), func(f HealthIssue) bool { return f.Code != IssueHardwareFault })
}
