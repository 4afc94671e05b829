package components

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/talos"
)

// ConfigRunner changes machine configs, and ends with the manifest step of an upgrade of Kubernetes.
//
// Only Talos can render the manifests of a config, and only of one that it runs. So a plan cannot name the objects that
// its own change makes obsolete. They stay (I16), and the next plan names them.
type ConfigRunner struct {
	*rollout.Runner
	step *Runner
}

// ForConfigs returns an error if a necessary option is missing.
func ForConfigs(o Options) (*ConfigRunner, error) {
	if o.Nodes == nil || o.API == nil {
		return nil, errors.New("a config change needs Nodes and API")
	}
	step := &Runner{rehearsal: &kubernetes.Rehearsal{}}
	if o.Manifests != ManifestsSkip && !o.NoDrain {
		o.ManifestStep = configStep{change{step}}
	}
	base, err := rollout.New(o.Options)
	if err != nil {
		return nil, err
	}
	o.Options = base.Options()
	step.o = o
	return &ConfigRunner{base, step}, nil
}

// Plan looks at the cluster and returns what Run would do. It changes nothing.
func (r *ConfigRunner) Plan(ctx context.Context) (rollout.Plan, error) {
	p, err := r.Runner.Plan(ctx)
	i := slices.IndexFunc(p.Nodes, func(n rollout.PlanNode) bool { return slices.Contains(n.Components, rollout.ComponentManifests) })
	if err != nil || i < 0 {
		return p, err
	}
	f := finding.Find(finding.CodeManifest, "", "the manifests are applied last: %s updates the Kubernetes objects that Talos manages, "+
		"and prunes only those listed in this plan", p.Nodes[i].Node)
	p.Findings = append(p.Findings, f)
	if !slices.ContainsFunc(p.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeKubernetesAPI }) {
		p.Findings = append(p.Findings, r.step.rehearse(ctx, p.Nodes[i].Host)...)
		p.Deletes = slices.Clone(r.step.rehearsal.Deletes)
	}
	return p, nil
}

// Run changes the configs. Its result names the objects that are left behind.
func (r *ConfigRunner) Run(ctx context.Context) (rollout.Result, error) {
	if r.Options().Unattended { // nobody has confirmed this plan
		r.step.rehearsal.Deletes = nil
	}
	result, err := r.Runner.Run(ctx)
	if left := r.step.rehearsal.Left; len(left) > 0 {
		f := finding.Find(finding.CodeManifest, "", "these objects are kept, although they are no longer in the Talos manifests: %s", strings.Join(left, ", "))
		f.Hint = "delete them with kubectl; on Talos 1.13 and later, " + advice.ConfigApply.Of(result.Cluster).With("--manifests", "prune").Inline() + " does so"
		if r.step.lacksProxy.Load() {
			warning := r.step.warnOfMissingProxy()
			f.Text += "; " + warning.Text
			f.Hint = warning.Hint
		}
		result.Findings = append(result.Findings, f)
	}
	return result, err
}

// configStep is the manifest step, after a wait for the new manifests.
type configStep struct{ change }

// Apply changes the objects once the manifests are those of the new config.
func (s configStep) Apply(ctx context.Context, w *rollout.Work) error {
	err := node{s.r, w.Record()}.awaitManifests(ctx)
	if err == nil {
		err = w.Recheck(ctx)
	}
	if err != nil {
		return err
	}
	return s.change.Apply(ctx, w)
}

// awaitManifests waits until the control plane has all manifests of its config, and they have stopped changing. Talos renders and
// downloads them after it has accepted the config, and keeps the old ones meanwhile (controllers/k8s/extra_manifest.go).
func (n node) awaitManifests(ctx context.Context) error {
	var last []map[string]any
	looks, unparsable := 0, 0
	return n.retry(ctx, rollout.VerdictManifests, func(ctx context.Context) error {
		objects, err := n.r.o.Nodes.Manifests(ctx, n.record.Host)
		if missing, ok := errors.AsType[*talos.MissingManifestsError](err); ok && len(missing.Unparsable) > 0 {
			if unparsable++; unparsable > n.r.o.Timeouts.Stable { // the first looks may be at the previous config
				return guard.Permanent(fmt.Errorf("these inline manifests cannot be parsed: %s; `provision inventory validate` shows where", strings.Join(missing.Unparsable, ", ")))
			}
		}
		if looks++; err != nil || !reflect.DeepEqual(objects, last) {
			looks = 0
		}
		if last = objects; err == nil && looks < n.r.o.Timeouts.Stable {
			return errors.New("the control plane keeps changing them")
		}
		return err
	})
}
