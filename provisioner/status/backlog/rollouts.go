package backlog

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func (c Cluster) decideRollout(r api.Rollout, node string) api.NodeWork {
	reason := ""
	switch {
	case IsBlocked(r):
		reason = ReasonBlocked
	case IsLeftOut(r, node):
		reason = ReasonLeftOut
	}

	// Most findings beside a stopped job only describe that job.
	isStopped := c.RolloutPause == ReasonSuspended || c.RolloutPause == ReasonOtherJob

	switch {
	case NeedsConsent(r):
		return forOperator(r.Kind, reason)
	case !r.Automatic && reason == "":
		return forOperator(r.Kind, ReasonManual)
	case !r.Automatic:
		return forOperator(r.Kind, reason)
	case reason != "" && !isStopped:
		return forDaemon(r.Kind, reason)
	case c.RolloutPause == "" && !r.Opens.IsZero():
		return forDaemon(r.Kind, ReasonWindow)
	}

	return forDaemon(r.Kind, c.RolloutPause)
}

// IsBlocked reports whether a finding keeps a rollout from every node.
func IsBlocked(r api.Rollout) bool {
	return slices.ContainsFunc(r.Findings, func(o api.Obstacle) bool { return !o.LeavesOut })
}

// IsLeftOut reports whether a rollout skips a node.
func IsLeftOut(r api.Rollout, node string) bool {
	return slices.ContainsFunc(r.Findings, func(o api.Obstacle) bool { return o.LeavesOut && slices.Contains(o.Nodes, node) })
}

// ListProceeding returns the nodes that a rollout changes once it is started. It returns none for one that is blocked.
func ListProceeding(r api.Rollout) (names []string) {
	for _, n := range r.Nodes {
		if !IsBlocked(r) && !IsLeftOut(r, n.Node) {
			names = append(names, n.Node)
		}
	}

	return names
}

// consentCodes are the findings that only a flag of an operator overrules.
var consentCodes = []finding.Code{finding.CodeConfigBreaking, finding.CodeDowngrade, finding.CodeSingleNode}

// NeedsConsent reports whether a finding keeps the daemon from ever starting a rollout.
func NeedsConsent(r api.Rollout) bool {
	needsFlag := slices.ContainsFunc(r.Findings, func(o api.Obstacle) bool { return slices.Contains(consentCodes, finding.Code(o.Code)) })

	return needsFlag || slices.ContainsFunc(r.Findings, IsWrongVersion)
}

// IsWrongVersion reports whether a rollout cannot reach its target at all, so that the inventory must name another one.
func IsWrongVersion(o api.Obstacle) bool {
	return o.Code == string(finding.CodeTalosTooNew) || o.Code == string(finding.CodeKubernetesDowngrade)
}
