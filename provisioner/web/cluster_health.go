package web

import "time"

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
}

// HealthIssue is one reason why a cluster is not healthy. With the status Healthy, it is a warning.
type HealthIssue struct {
	// Code is stable. Text and Hint are for people.
	Code   string        `json:"code"`
	Status ClusterStatus `json:"status"`
	// Node is empty if it concerns the whole cluster.
	Node string `json:"node,omitempty"`
	// Subject is a controller, a static pod, a diagnostic, an alarm or a certificate.
	Subject string `json:"subject,omitempty"`
	Text    string `json:"text"`
	Hint    string `json:"hint,omitempty"`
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
