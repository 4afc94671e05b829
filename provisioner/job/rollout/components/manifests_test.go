package components

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/talos"
)

// manifestLab is a control plane with one object, and the API that gets it.
type manifestLab struct {
	Nodes
	API
	err     error
	answer  error
	synced  []kubernetes.SyncOptions
	objects int
}

func (l *manifestLab) Manifests(context.Context, string) ([]map[string]any, error) {
	return []map[string]any{{"kind": "DaemonSet"}}, l.err
}

func (l *manifestLab) SyncManifests(_ context.Context, objects []map[string]any, o kubernetes.SyncOptions, _ func(string)) error {
	l.synced, l.objects = append(l.synced, o), l.objects+len(objects)
	return l.answer
}

func (*manifestLab) RolledOut(context.Context, []map[string]any) error { return nil }

func TestI14NothingIsPrunedWhileAManifestIsMissing(t *testing.T) {
	t.Parallel()
	const cni = "https://example.test/cni.yaml"
	for _, err := range []error{nil, &talos.MissingManifestsError{Host: "cp-1", Names: []string{cni}}} {
		l, missing := &manifestLab{err: err}, err != nil
		r := &Runner{o: Options{Nodes: l, API: l, Options: rollout.Options{Timeouts: guard.Timeouts{Call: time.Minute}}}}
		found := r.manifestFindings(t.Context(), rollout.Plan{Nodes: []rollout.PlanNode{{Node: "cp-1", Role: rollout.ControlPlane}}})
		if named := slices.ContainsFunc(found, func(f finding.Finding) bool { return strings.Contains(f.Text, cni) }); named != missing {
			t.Errorf("missing %t: the plan has %v", missing, found)
		}
		if _, err := r.syncManifests(t.Context(), "cp-1", false); err != nil {
			t.Error(err)
		}
		if want := []kubernetes.SyncOptions{{DryRun: true, Partial: missing}, {Partial: missing}}; !slices.Equal(l.synced, want) || l.objects != 2 {
			t.Errorf("missing %t: %d objects were synced with %+v", missing, l.objects, l.synced)
		}
		if err := (node{r: r}).checkManifests(t.Context()); err != nil {
			t.Errorf("missing %t: the upgrade does not end: %v", missing, err)
		}
	}
}

func TestARejectedManifestBlocksAnUpgradeButNotTheConfigThatFixesIt(t *testing.T) {
	t.Parallel()
	for software, scope := range map[rollout.Software]finding.Scope{rollout.SoftwareKubernetes: finding.ScopeRun, rollout.SoftwareConfig: finding.ScopeNote} {
		l := &manifestLab{answer: &kubernetes.RejectedError{Reasons: []string{"Service a", "Service b"}}}
		r := &Runner{o: Options{Nodes: l, API: l, Options: rollout.Options{Software: software, Timeouts: guard.Timeouts{Call: time.Minute}}}}
		if found := r.rehearse(t.Context(), "cp-1"); len(found) != 2 || found[0].Blocks != scope || !strings.Contains(found[1].Text, "Service b") {
			t.Errorf("%s: %v", software, found)
		}
	}
}

func TestARejectedManifestIsNotRetried(t *testing.T) {
	t.Parallel()
	l := &manifestLab{answer: &kubernetes.RejectedError{Reasons: []string{"Service a"}}}
	r := &Runner{o: Options{Nodes: l, API: l, Options: rollout.Options{Timeouts: guard.Timeouts{Call: time.Minute, Verify: time.Minute, Poll: time.Second}}}}
	if err := (node{r: r}).applyManifests(t.Context(), nil); err == nil || len(l.synced) != 1 {
		t.Errorf("%d attempts: %v", len(l.synced), err)
	}
}
