package components

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Manifests says what an upgrade does with the objects that Talos keeps in Kubernetes.
type Manifests string

// The ways to treat the manifests. Empty means ManifestsPrune, as for talosctl.
const (
	ManifestsPrune Manifests = "prune" // update them, and delete those that Talos does not make any more
	ManifestsApply Manifests = "apply" // update them, and delete nothing
	ManifestsSkip  Manifests = "skip"  // leave them as they are
)

// syncManifests applies the manifests of a control plane, and returns a line for each object that changes or goes.
func (r *Runner) syncManifests(ctx context.Context, host string, dryRun bool) (lines []string, err error) {
	objects, missing, err := r.manifests(ctx, host)
	if err != nil {
		return nil, err
	}
	r.lacksProxy.Store(missing == nil && hasFlannelWithoutProxy(objects))
	tell := func(line string) { lines = append(lines, line) }
	o := kubernetes.SyncOptions{DryRun: dryRun, NoPrune: r.o.Manifests == ManifestsApply || r.o.MayPrune != nil && !r.o.MayPrune(), Partial: missing != nil, Rehearsal: r.rehearsal}
	if o.Partial {
		tell("nothing is pruned, because " + missing.Error() + "; `talosctl logs controller-runtime` on that node shows why")
	}
	err = r.o.API.SyncManifests(ctx, objects, o, tell)
	return lines, err
}

// manifests returns the objects of a control plane. missing is not nil if they are not all that its config asks for (I14).
func (r *Runner) manifests(ctx context.Context, host string) (objects []map[string]any, missing *talos.MissingManifestsError, err error) {
	if objects, err = r.o.Nodes.Manifests(ctx, host); errors.As(err, &missing) {
		err = nil
	}
	return objects, missing, err
}

// applyManifests publishes an event for each object that it changes or deletes.
func (n node) applyManifests(ctx context.Context, w *rollout.Work) error {
	if n.r.o.Applying != nil {
		if err := n.r.o.Applying(); err != nil {
			return err
		}
	}
	var done []string
	err := n.retry(ctx, rollout.VerdictManifests, func(ctx context.Context) error {
		lines, err := n.r.syncManifests(ctx, n.record.Host, false)
		done = append(done, slices.DeleteFunc(lines, func(line string) bool { return slices.Contains(done, line) })...)
		if errors.As(err, new(*kubernetes.RejectedError)) {
			return guard.Permanent(fmt.Errorf("%w; %s", err, rejectedHint))
		}
		return err
	})
	for _, line := range done {
		if err := w.Step(ctx, line); err != nil {
			return err
		}
	}
	return err
}

// manifestFindings names the objects that differ from the manifests of today. The new version changes kube-proxy as well.
func (r *Runner) manifestFindings(ctx context.Context, p rollout.Plan) []finding.Finding {
	name := manifestNode(p)
	if name == "" || r.o.Manifests == ManifestsSkip {
		return nil
	}
	return r.rehearse(ctx, p.Nodes[slices.IndexFunc(p.Nodes, func(n rollout.PlanNode) bool { return n.Node == name })].Host)
}

// rehearse has a finding for each object that the present manifests of a control plane would change.
func (r *Runner) rehearse(ctx context.Context, host string) []finding.Finding {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	lines, err := r.syncManifests(ctx, host, true)
	rejected, isRejected := errors.AsType[*kubernetes.RejectedError](err)
	if err != nil && !isRejected {
		lines = append(lines, "cannot determine which other objects will change: "+err.Error())
	}
	found := make([]finding.Finding, 0, len(lines))
	if r.lacksProxy.Load() {
		found = append(found, r.warnOfMissingProxy())
	}
	for _, line := range lines {
		found = append(found, finding.Find(finding.CodeManifest, "", "%s", line))
	}
	if !isRejected {
		return found
	}
	scope := finding.ScopeRun
	if r.o.Software == rollout.SoftwareConfig { // the dry run is of the old config, and the new one may be the fix
		scope = finding.ScopeNote
	}
	for _, reason := range rejected.Reasons {
		found = append(found, variant(finding.Find(finding.CodeManifest, "", "the dry run failed: %s", reason), scope, rejectedHint))
	}
	return found
}

const rejectedHint = "fix the manifest in the machine config; if a field is immutable, delete the object with kubectl, and the manifest step recreates it; " +
	"or use --manifests skip, which updates no manifest, not even kube-proxy"
