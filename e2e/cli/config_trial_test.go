package cli_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// The timer is longer than the test may take.
func TestI21ANodeThatCrashesGetsItsPreviousConfigAtOnce(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, Lags: talosnode.Lags{OldPod: 2 * time.Second}})
	m := s.Machines()[0]
	previous := m.StoredConfig()
	for part, says := range map[string][]string{
		"cluster: {apiServer": {"api-server-restarts", "kube-apiserver keeps crashing: exit code 1"},
		"machine: {kubelet":   {"kubelet keeps crashing", "--no-such-flag"},
	} {
		put(t, s.Fleet, "p.yaml", part+": {extraArgs: {no-such-flag: hunter2}}}")
		r := s.apply("--node", m.Name, "--try-timeout", "1h")
		r.says(t, exitFailed, append(says, "config undone")...)
		if strings.Contains(r.out+r.err, "hunter2") {
			t.Errorf("a value is shown:\n%s%s", r.out, r.err)
		}
	}
	if got := modes(m); got != "TRY NO_REBOOT TRY NO_REBOOT" || !bytes.Equal(m.StoredConfig(), previous) {
		t.Errorf("the node got %s, and has another config than before", got)
	}
	put(t, s.Fleet, "p.yaml", "")
	s.provision("config", "diff").says(t, exitDone)
}

func TestI21ALabelThatKubernetesRefusesIsNotKept(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true})
	put(t, s.Fleet, "p.yaml", "machine: {nodeLabels: {tier: a}}")
	s.provision("config", "apply", "--yes", "--node", "node-02").says(t, exitDone, "1 changed")
	put(t, s.Fleet, "p.yaml", "machine: {nodeLabels: {tier: b}, nodeTaints: {gpu: 'true:NoSchedule'}}")
	s.provision("config", "apply", "--yes", "--node", "node-02", "--try-timeout", "40s").says(t, exitFailed, "config undone", "the label tier", "the taint gpu")
	s.provision("config", "apply", "--yes", "--node", "node-01").says(t, exitDone, "1 changed")
}

func TestARevertRepairsAControlPlaneWhoseEtcdCrashes(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: threeControlPlanes, Kubernetes: true})
	put(t, s.Fleet, "p.yaml", "cluster: {etcd: {extraArgs: {no-such-flag: hunter2}}}")
	s.provision("config", "apply", "--yes", "--verify-timeout", "15s").says(t, exitFailed, "etcd has crashed", "exit code 1", "config apply --cluster prod")
	put(t, s.Fleet, "p.yaml", "")
	s.provision("config", "apply", "--yes").says(t, exitDone, "(repair)", "1 changed")
	if cordoned, sent := s.cordoned(), s.sentTo(""); len(cordoned) > 0 || len(sent) != 1 {
		t.Errorf("%q are cordoned, and %q were sent a config", cordoned, sent)
	}
	provision(t, "cluster", "health", "prod", "--config", s.ConfigFile()).says(t, exitDone)
}
