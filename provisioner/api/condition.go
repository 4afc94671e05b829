package api

import (
	"cmp"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// ConditionStatus sums up a Condition.
type ConditionStatus string

// The values of ConditionStatus.
const (
	// ConditionReady means healthy and in sync.
	ConditionReady       ConditionStatus = "Ready"
	ConditionProgressing ConditionStatus = "Progressing"
	ConditionSuspended   ConditionStatus = "Suspended"
	ConditionBlocked     ConditionStatus = "Blocked"
	ConditionUnhealthy   ConditionStatus = "Unhealthy"
	// ConditionDegraded means that the nodes work, and something else needs an operator.
	ConditionDegraded  ConditionStatus = "Degraded"
	ConditionOutOfSync ConditionStatus = "OutOfSync"
	ConditionUnknown   ConditionStatus = "Unknown"
)

// Condition says how a cluster stands, and what an operator does next (I24).
type Condition struct {
	Cluster string          `json:"cluster"`
	Status  ConditionStatus `json:"status"`
	// Since is when the first blocker or the running job began.
	Since time.Time `json:"since,omitzero"`
	// Commit is the hash of the commit in use. It is empty if the inventory is not from git.
	Commit string `json:"commit,omitempty"`
	// Running describes the job that runs or waits.
	Running string `json:"running,omitempty"`
	// Message says what is not known, if the status is Unknown.
	Message string `json:"message,omitempty"`
	// Blockers are in the order in which they should be cleared.
	Blockers []Blocker `json:"blockers,omitempty"`
	// Next is the command of the first blocker.
	Next string `json:"next,omitempty"`
	// Work is what the nodes need to be as the inventory asks. A Ready cluster has none.
	Work []NodeWork `json:"work,omitempty"`
	// Unprobed means that it follows from the state alone, so that a node which is down may come before Next.
	Unprobed bool `json:"unprobed,omitempty"`
}

// Blocker is one thing that keeps a cluster from being Ready until an operator acts.
type Blocker struct {
	// Code is stable. Reason is the code of the finding or the verdict behind it, or the cause of a suspension.
	Code    string    `json:"code"`
	Reason  string    `json:"reason,omitempty"`
	Nodes   []string  `json:"nodes,omitempty"`
	Message string    `json:"message"`
	Since   time.Time `json:"since,omitzero"`
	// Run is the job that it is about.
	Run string `json:"run,omitempty"`
	// Hint says what to check or fix before Command, or what can be done instead.
	Hint string `json:"hint,omitempty"`
	// Command is that of Step. It is empty if only work by hand helps.
	Command string `json:"command,omitempty"`

	// Cause is stable, and finer than Code.
	Cause causes.Cause `json:"cause,omitempty"`
	// Summary is the cause in one short line, and Detail the raw error. Message has both.
	Summary string `json:"summary,omitempty"`
	Detail  string `json:"detail,omitempty"`
	// Evidence are sentences that support the summary, and Seen is the time of the oldest fact behind them.
	Evidence []string  `json:"evidence,omitempty"`
	Seen     time.Time `json:"seen,omitzero"`
	// Step is what to do next, and Instead are its alternatives. Hint and Command are written from them.
	Step    advice.Step   `json:"step,omitzero"`
	Instead []advice.Step `json:"instead,omitempty"`
}

// The values of Blocker.Code.
const (
	BlockerRestore        = "restore-unfinished"
	BlockerStaleEtcd      = "stale-etcd"
	BlockerRejected       = "inventory-rejected"
	BlockerRemoval        = "removal-unfinished"
	BlockerRolloutFailed  = "rollout-failed"
	BlockerRolloutStopped = "rollout-stopped"
	BlockerInstallStopped = "install-stopped"
	BlockerSuspended      = "suspended"
	BlockerUnhealthy      = "unhealthy"
	BlockerRotation       = "rotation-unfinished"
	BlockerRolloutBlocked = "rollout-blocked"
	BlockerCordoned       = "cordoned"
	BlockerBackup         = "backup-failing"
	BlockerSettings       = "settings-drift"
	BlockerUnmanaged      = "unmanaged-member"
	BlockerOutOfSync      = "out-of-sync"
	BlockerOnHold         = "on-hold"
	// BlockerWarning is for a HealthIssue that Degrades the cluster.
	BlockerWarning = "warning"
)

// Has reports whether a blocker has one of some codes.
func (c Condition) Has(codes ...string) bool {
	return slices.ContainsFunc(c.Blockers, func(b Blocker) bool { return slices.Contains(codes, b.Code) })
}

// Headline names the cluster, its status and the commit in use.
func (c Condition) Headline() string {
	text := cmp.Or(c.Cluster, "every cluster") + " is " + string(c.Status)
	if c.Commit != "" {
		text += " at commit " + c.Commit[:min(len(c.Commit), 8)]
	}
	return text
}

// Via returns the condition with flags at the end of its provision commands, such as those that lead to the daemon.
func (c Condition) Via(flags ...string) Condition {
	c.Next = advice.RunLine(c.Next).Via(flags...).String()
	c.Blockers = slices.Clone(c.Blockers)

	for i, b := range c.Blockers {
		b.Command = advice.RunLine(b.Command).Via(flags...).String()
		b.Step = b.Step.Via(flags...)
		b.Instead = slices.Clone(b.Instead)

		for j, step := range b.Instead {
			b.Instead[j] = step.Via(flags...)
		}

		c.Blockers[i] = b
	}

	return c
}

// Blocker describes the suspension as part of a condition.
func (s Suspension) Blocker() Blocker {
	b := Blocker{Code: BlockerSuspended, Cause: causes.Suspended, Reason: s.Cause, Message: s.Text(), Summary: s.Text(), Since: s.Since}
	b.Step = advice.Resume.Of(s.Cluster).Run()

	if s.Restoring {
		b.Step = advice.Restore.Of(s.Cluster).Run().Noting("finish its etcd restore first")
	} else if s.Kind != "" {
		b.Step.Text = "a running daemon ends this by itself once the inventory no longer asks any node for the stopped " +
			cmp.Or(kinds.Of(s.Kind).Version, "config values") + "; without one, resume also after a revert"
	}

	b.Hint = b.Step.Text
	b.Command = b.Step.String()

	return b
}
