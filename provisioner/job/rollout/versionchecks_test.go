package rollout_test

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI17AConfigChangePassesTheVersionChecksOfAnUpgrade(t *testing.T) {
	t.Parallel()
	type tags = map[talos.Component]string
	for name, tt := range map[string]struct {
		running, wanted tags
		want            []finding.Code
	}{
		"an etcd that Talos cannot start": {tags{"etcd": ""}, tags{"etcd": ":v3.7.1"}, []finding.Code{finding.CodeEtcdImage}},
		"an etcd older than its data":     {tags{"etcd": ""}, tags{"etcd": ":v3.5.21"}, []finding.Code{finding.CodeEtcdDowngrade}},
		"the etcd that the hint names":    {tags{"etcd": ""}, tags{"etcd": ":v3.6.5"}, nil},
		"a new component that is too new": {tags{}, tags{talos.Proxy: ":v1.37.0"}, []finding.Code{finding.CodeConfigInvalid}},
		"a fault that the node has":       {tags{talos.Proxy: ":v1.20.0", "etcd": ""}, tags{talos.Proxy: ":v1.20.0", "etcd": ":v3.6.5"}, nil},
	} {
		s := goodSurvey(3, 1, "v1.13.9")
		s.Machines[0].Drift = rollout.Drift{Keys: []string{"a key"}, Live: true, Versions: tt.wanted, RunningVersions: tt.running}
		blocked := rollout.MakePlan(rollout.Options{Software: rollout.SoftwareConfig}, s).Blocked()
		got := make([]finding.Code, 0, len(blocked))
		for _, f := range blocked {
			got = append(got, f.Code)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: refused with %q, want %q", name, got, tt.want)
		}
	}
}
