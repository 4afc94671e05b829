package rollout_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

func TestADowngradeThatEtcdCannotFollowIsRefused(t *testing.T) {
	t.Parallel()
	const etcd = "registry.k8s.io/etcd"
	for name, tt := range map[string]struct {
		from, to, storage, image string
		// behind means that cp-3 still runs the target.
		behind  bool
		refusal finding.Code
		pinning bool // is offered
	}{
		"to 1.13":                         {from: "v1.14.1", to: "v1.13.9", storage: "3.7.0", refusal: finding.CodeEtcdDowngrade},
		"to 1.10":                         {from: "v1.11.6", to: "v1.10.9", storage: "3.6.0", refusal: finding.CodeEtcdDowngrade, pinning: true},
		"without a reported version":      {from: "v1.14.1", to: "v1.13.9", storage: "unknown", refusal: finding.CodeEtcdDowngrade},
		"after etcd downgrade enable":     {from: "v1.14.1", to: "v1.13.9", storage: "3.6.0"},
		"before the last member is newer": {from: "v1.14.1", to: "v1.13.9", behind: true},
		"with the same etcd":              {from: "v1.13.9", to: "v1.12.11", storage: "3.6.0"},
		"pinned to the running etcd":      {from: "v1.11.6", to: "v1.10.9", storage: "3.6.0", image: etcd + ":v3.6.5"},
		"pinned by a digest":              {from: "v1.11.6", to: "v1.10.9", storage: "3.6.0", image: etcd + "@sha256:00"},
		"pinned to an older etcd":         {from: "v1.14.1", to: "v1.13.9", storage: "3.7.0", image: etcd + ":v3.6.12", refusal: finding.CodeEtcdDowngrade},
		"pinned to one that 1.13 lacks":   {from: "v1.14.1", to: "v1.13.9", storage: "3.7.0", image: etcd + ":3.7.1", refusal: finding.CodeEtcdImage},
		"an upgrade":                      {from: "v1.13.9", to: "v1.14.1", storage: "3.6.0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := goodSurvey(3, 1, tt.from)
			for i := range s.Machines {
				s.Machines[i].Details.EtcdImage = tt.image
			}
			for name, status := range s.Etcd.Status {
				status.StorageVersion = tt.storage
				s.Etcd.Status[name] = status
			}
			if tt.behind {
				s.Machines[2].Running.Version = tt.to
			}
			var refused, want []string
			for _, f := range rollout.MakePlan(rollout.Options{Target: version(t, tt.to), Downgrade: true}, s).Blocked() {
				if f.Code == finding.CodeKubernetes { // Talos 1.10 is too old for the survey's
					continue
				}
				refused = append(refused, f.Node+" "+string(f.Code))
				if f.Code == finding.CodeEtcdDowngrade && strings.Contains(f.Hint, "cluster.etcd.image") != tt.pinning {
					t.Errorf("the remedy is %q", f.Hint)
				}
			}
			if code := string(tt.refusal); code != "" {
				want = []string{"cp-1 " + code, "cp-2 " + code, "cp-3 " + code}
			}
			if !slices.Equal(refused, want) {
				t.Errorf("refused %q, want %q", refused, want)
			}
		})
	}
}
