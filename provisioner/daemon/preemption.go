package daemon

import (
	"cmp"
	"errors"

	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file has the daemon's part when a config change goes before a stopped rollout of another kind (I24).

// findPreemptedBy returns the ID of the stopped rollout that a run goes before, or "".
func (r storedRun) findPreemptedBy(id string) string {
	switch {
	case !r.unfinished():
		return ""
	case r.ID != id:
		return r.ID
	case r.Other != nil && r.Other.Run.Finished.IsZero():
		return r.Other.Run.ID
	}
	return ""
}

// hasFinished reports whether a run is the newest and has ended, or has ended and put the newest back.
func hasFinished(newest rollout.Run, id string) bool {
	if newest.Other != nil && newest.Other.Run.ID == id {
		newest = newest.Other.Run
	}
	return newest.ID == id && !newest.Finished.IsZero()
}

// digestConfigs returns the digests of the configs that a generation has for some nodes, without those that cannot be rendered.
func (su *suspender) digestConfigs(g source.Generation, cluster string, selects func(node string) bool) map[string]string {
	digests := map[string]string{}
	for _, n := range nodesIn(g, cluster) {
		if !selects(n.Name) {
			continue
		}
		if target := su.targetOf(g, n, kinds.Of(rollout.SoftwareConfig), nil); target.Digest != unknownTarget {
			digests[n.Name] = target.Digest
		}
	}
	return digests
}

// noteFailedConfigs stores which configs the failed nodes were to have when the rollout began, because the correction may have
// been pushed while it still waited. The folder of a command says nothing about what a daemon will be given.
func (o *rolloutOp) noteFailedConfigs() {
	if o.rollouts.own || o.plan.Software == rollout.SoftwareConfig {
		return
	}
	hasFailed := func(node string) bool { return o.stored.records[node].State == lifecycle.Failed }
	digests := o.rollouts.suspender.digestConfigs(o.generation, o.plan.Cluster, hasFailed)
	if len(digests) == 0 {
		return
	}
	o.updateRecord(func(c *record.Cluster) {
		if started := c.FindStarted(o.upgrade.RunID()); started != nil {
			started.FailedConfigs = digests
			started.FailedGeneration = o.generation.ID
		}
	})
}

// refuseAutomatic is refuseSuspended for a rollout. A config change passes the suspension after a failed rollout once the inventory
// has another config for a node that has failed (I24). The suspension lasts for all other work (I19).
func (su *suspender) refuseAutomatic(r api.UpgradeRequest) error {
	refusal := su.refuseSuspended(r.Cluster)
	if !r.Config || !errors.Is(refusal, errSuspended) {
		return refusal
	}

	isCure, err := su.isCure(r.Cluster)
	if isCure {
		return nil
	}

	return cmp.Or(err, refusal)
}

// isCure reports whether a failed rollout is all that suspends a cluster, and the config of its failed node has changed since.
func (su *suspender) isCure(cluster string) (bool, error) {
	g := su.inventory.newestGeneration()
	defer g.Pin()()

	last, err := lastRun(su.opts.Store, cluster)
	if err != nil || !last.unfinished() {
		return false, err
	}

	failed := last.Run
	if last.findPreemptedBy(last.ID) != "" {
		failed = last.Other.Run
	}

	found, err := su.readSuspensions(g)
	if err != nil {
		return false, err
	}

	kind := stopped{kind: kinds.Of(failed.Software)}.kindName()
	for _, s := range found.of(cluster) {
		isOfRun := s.Cause == store.SuspendedByFailure && s.Kind == kind && !s.Since.Before(failed.Started)
		if !isOfRun || su.inventory.predates(g, s) {
			return false, nil
		}
	}

	c, err := su.registry(g).Find(cluster)

	return err == nil && su.hasNewConfig(g, cluster, c.FindStarted(failed.ID)), err
}

// hasNewConfig reports whether a generation has changed the config of a node on which a rollout has failed. started may be nil.
func (su *suspender) hasNewConfig(g source.Generation, cluster string, started *record.StartedRollout) bool {
	if started == nil || g.Commit != nil && g.ID == started.FailedGeneration { // an exec: patch may print anything
		return false
	}
	hasFailed := func(node string) bool { return started.FailedConfigs[node] != "" }
	for node, digest := range su.digestConfigs(g, cluster, hasFailed) {
		if digest != started.FailedConfigs[node] {
			return true
		}
	}
	return false
}
