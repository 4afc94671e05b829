package components

import (
	"errors"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAnImageGetsTheDigestThatTheInventoryHasForTheTarget(t *testing.T) {
	t.Parallel()
	const old, pinned, plain = "r:5000/k:v1.35.0@sha256:aa", "r:5000/k:v1.35.5@sha256:bb", "r:5000/k:v1.35.5"
	for name, tt := range map[string]struct {
		runs, wanted string
		err          error
		pulls        string
		scope        finding.Scope
	}{
		"new digest":         {old, pinned, nil, pinned, ""},
		"first digest":       {"r:5000/k:v1.35.0", pinned, nil, pinned, ""},
		"digest removed":     {old, plain, nil, plain, finding.ScopeNote},
		"old pin in git":     {old, old, nil, plain, finding.ScopeNote},
		"no config":          {"k:v1.35.0-slim@sha256:aa", "", nil, "k:v1.35.5-slim", finding.ScopeNote},
		"only a new tag":     {old, plain + "@sha256:aa", nil, plain + "@sha256:aa", finding.ScopeRun},
		"unreadable":         {old, "", errors.New("no key"), plain, finding.ScopeRun},
		"unreadable, no pin": {"r:5000/k:v1.35.0", "", errors.New("no key"), plain, ""},
		"upgraded already":   {pinned, "", nil, pinned, ""},
		"two minor versions": {"r:5000/k:v1.33.0@sha256:aa", pinned, nil, "r:5000/k:v1.34.1 " + pinned, finding.ScopeNote},
	} {
		s := cluster(talos.ImageVersion(strings.Replace(tt.runs, "35.5", "35.0", 1)))
		w := &s.machines[2]
		w.specs[talos.Kubelet], w.wanted, w.wantedErr = talos.ComponentSpec{Image: tt.runs}, map[talos.Component]string{talos.Kubelet: tt.wanted}, tt.err
		p := runner(t, "v1.35.5", fakeAPI{}, func(o *rollout.Options) {
			o.Stops, o.Releases = true, []release.Version{{Major: 1, Minor: 34, Patch: 1}}
		}).plan(s)
		var scopes finding.Scope
		for _, f := range p.All() {
			scopes += f.Blocks
		}
		var pulls []string
		for _, pull := range p.tasks[0].Pulls {
			if pull.Node == w.Name {
				pulls = append(pulls, pull.Image)
			}
		}
		if scopes != tt.scope || strings.Join(pulls, " ") != tt.pulls {
			t.Errorf("%s: pulls %q with %v, want %s and the scope %q", name, pulls, p.All(), tt.pulls, tt.scope)
		}
	}
}
