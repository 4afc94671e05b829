package cluster

import (
	"context"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rotate"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// newRotation returns nil unless the cluster's bundle is in a rotation. The plan reports a bundle that cannot be read.
func (u *Upgrade) newRotation(timeouts guard.Timeouts) *rotate.Pass {
	for _, n := range u.Live.Nodes() {
		if !n.GeneratesConfig() {
			continue
		}
		source := u.source(u.Inventory)
		file := rotate.IdentifyBundle(source, n) // first, so that it is never newer than the pass
		if bundle, _ := source.Bundle(n); bundle != nil && bundle.Rotation != nil {
			return &rotate.Pass{Bundle: bundle, File: file, Cluster: u.Live, Members: u.ListMembers, Timeouts: timeouts}
		}
		break
	}
	return nil
}

// noteRotation lets the cluster's record, and so its condition, follow the bundle.
func (u *Upgrade) noteRotation() error {
	switch {
	case u.rotation != nil && u.automatic:
		return u.rotation.Begin()
	case u.rotation != nil: // what only the inventory allows must not outlast it as a flag
		return u.rotation.BeginWithFlags(api.RotationCommand(u.asked).Flags)
	case u.kind().Configures:
		return rotate.Forget(u.Live)
	}
	return nil
}

// addStalePods lists all pods, so a comparison does without it.
func (u *Upgrade) addStalePods(ctx context.Context, plan *rollout.Plan) {
	if plan.Rotation == nil || u.NoBMC || u.Request.NoDrain {
		return
	}
	switch pods, err := u.rotation.StalePods(ctx); {
	case err != nil:
		plan.Findings = append(plan.Findings, finding.Find(finding.CodeKubernetesAPI, "", "the pods that may hold the old secrets cannot be listed: %v", err))
	case len(pods) > 0:
		plan.Rotation.StalePods = pods
		plan.Findings = append(plan.Findings, finding.Find(finding.CodeStalePods, "", "these pods may still hold the old secrets: %s", strings.Join(pods, ", ")))
	}
}
