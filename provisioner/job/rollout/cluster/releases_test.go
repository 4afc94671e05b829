package cluster

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/pxe/assets"
)

func TestOnlyThePublicFactorysFreshListRefusesAnUnreleasedPatch(t *testing.T) {
	t.Parallel()
	type scene struct {
		factory string
		options rollout.Options
		plan    rollout.Plan
	}
	const refusal = "the Image Factory has no Talos v1.14.40: the newest patch is v1.14.5 (path-unknown) -> correct talosVersion or --to"
	for name, tc := range map[string]struct {
		change func(*scene)
		want   string
	}{
		"a typo":                   {change: func(*scene) {}, want: refusal},
		"a release":                {change: func(s *scene) { s.plan.Target.Patch = 5 }},
		"a delisted release":       {change: func(s *scene) { s.plan.Target.Patch = 3 }},
		"an own build":             {change: func(s *scene) { s.plan.Target.Pre = "own" }},
		"no list":                  {change: func(s *scene) { s.options.Releases = nil }},
		"a cached list":            {change: func(s *scene) { s.options.ReleasesKept = time.Unix(1, 0) }},
		"an own factory":           {change: func(s *scene) { s.factory = "https://factory.example" }},
		"an own registry":          {change: func(s *scene) { s.plan.Nodes[0].Image = "mirror.example/installer:v1.14.40" }},
		"a node that runs it":      {change: func(s *scene) { s.plan.Nodes[1].Version = s.plan.Target }},
		"a rollout that has begun": {change: func(s *scene) { s.plan.Continues = "run" }},
	} {
		node := rollout.PlanNode{Action: rollout.ActionUpgrade, Image: "factory.talos.dev/metal-installer/a:v1.14.40"}
		s := scene{
			factory: assets.DefaultFactory,
			options: rollout.Options{Releases: []release.Version{{Major: 1, Minor: 14, Patch: 5}, {Major: 1, Minor: 14, Patch: 4}, {Major: 1, Minor: 15}}},
			plan:    rollout.Plan{Target: release.Version{Major: 1, Minor: 14, Patch: 40}, Nodes: []rollout.PlanNode{node, {Action: rollout.ActionExclude}}},
		}
		tc.change(&s)
		s.plan.Findings = checkReleased(s.factory, s.options, s.plan)
		if got := Explain(s.plan); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
