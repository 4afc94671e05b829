package api

import (
	"cmp"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Suspension forbids a daemon to work on a cluster by itself. A cluster may have several.
type Suspension struct {
	Cluster string `json:"cluster"`
	// Cause is suspend, stop, abandon, failure, downgrade or restore.
	Cause  string    `json:"cause"`
	Reason string    `json:"reason,omitempty"`
	By     string    `json:"by,omitempty"`
	Since  time.Time `json:"since"`
	// Kind is talos, kubernetes or config if a commit that withdraws the stopped values ends the suspension.
	Kind string `json:"kind,omitempty"`
	// Restoring means that the cluster has an unfinished etcd restore, which comes before a resume.
	Restoring bool `json:"restoring,omitempty"`
}

// suspensionCauses has the words for each cause.
var suspensionCauses = map[string]string{
	store.SuspendedByRequest:   "on request",
	store.SuspendedByStop:      "by a stop",
	store.SuspendedByAbandon:   "by an abandoned rollout",
	store.SuspendedByFailure:   "by a failed node",
	store.SuspendedByDowngrade: "by a downgrade",
	store.SuspendedByRestore:   "by a state restore",
}

// Text says which cluster is suspended, and why.
func (s Suspension) Text() string {
	text := cmp.Or(s.Cluster, "every cluster") + kinds.IsSuspended + cmp.Or(suspensionCauses[s.Cause], "("+s.Cause+")")
	if s.By != "" {
		text += " (" + s.By + ")"
	}
	reason := s.Reason
	if s.Cause == store.SuspendedByRequest { // the other reasons are ours
		reason = advice.Quote(reason)
	}
	if reason != "" {
		text += ": " + reason
	}
	return text
}

// Remedy says what ends the suspension. resume is the command line that does.
func (s Suspension) Remedy(resume string) string {
	if s.Restoring {
		return "finish its etcd restore first: " + advice.Restore.Of(s.Cluster).Inline()
	}
	text := "the daemon installs, upgrades and configures nothing there until `" + resume + "`"
	if s.Kind != "" {
		text += ", or until the inventory no longer asks any node for the stopped " + cmp.Or(kinds.Of(s.Kind).Version, "config values")
	}
	return text
}

// SuspendRequest is the body of a suspension.
type SuspendRequest struct {
	Reason string `json:"reason,omitempty"`
}

// Check refuses an invalid reason.
func (r SuspendRequest) Check() error { return checkReason(r.Reason) }
