package compare

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestI19AStopOfAnEarlierReleaseStillNamesItsValueOfEtcdOrSeccomp(t *testing.T) {
	t.Parallel()

	config, err := machineconfig.Parse([]byte(`
machine: {type: controlplane, token: a.b, seccompProfiles: [{name: audit.json, value: {defaultAction: SCMP_ACT_LOG}}]}
cluster: {etcd: {extraArgs: {election-timeout: "50"}}}
`))
	if err != nil {
		t.Fatal(err)
	}

	stop := func(setting string) string {
		return setsPrefix + newFingerprintKey("a.b", true).sum("effective\x00v1alpha1\x00\x00"+setting)
	}

	asked := []string{
		stop("cluster\x00etcd\x00extraArgs\x00election-timeout\x00=50"),
		stop("machine\x00seccompProfiles\x00value\x00defaultAction\x00=SCMP_ACT_LOG"),
	}
	corrected := stop("cluster\x00etcd\x00extraArgs\x00election-timeout\x00=5")

	if got := AsksFor(config, slices.Concat(asked, []string{corrected})); !slices.Equal(got, asked) {
		t.Errorf("it asks for %q, want %q", got, asked)
	}
}
