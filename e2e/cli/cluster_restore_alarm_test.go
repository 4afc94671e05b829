package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI22ASnapshotOfAFullEtcdIsMarkedAndItsRestoreEndsWritable(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	take := func() (taken api.TakenSnapshot) {
		r := s.provision("cluster", "backup", "take", "prod", "-o", "json")
		if err := json.Unmarshal([]byte(r.out), &taken); err != nil {
			t.Fatalf("%v: %+v", err, r)
		}
		return taken
	}
	s.SetEtcdSize("prod", 3<<30, 1<<30)
	marked := take()
	if marked.Alarm != talos.AlarmNoSpace || len(marked.Warnings) != 1 {
		t.Fatalf("the snapshot of a full etcd is %+v", marked)
	}
	s.provision("cluster", "backup", "list", "prod").says(t, exitDone, talos.AlarmNoSpace)
	if plan := s.plan("--accept-data-loss"); plan.Snapshot.Location == marked.Location || !strings.Contains(strings.Join(plan.Notes, " "), marked.Name) {
		t.Errorf("the default plan is %+v", plan)
	}

	r := s.restore("--yes", "--accept-data-loss", "--snapshot", marked.Name)
	if r.says(t, exitDone, "disarmed the etcd alarm NOSPACE"); strings.Contains(r.out+r.err, "not verified") {
		t.Errorf("the write was skipped: %+v", r)
	}
	s.isRestored("newer", 1, "node-01")
	if taken := take(); taken.Alarm != "" {
		t.Errorf("after the restore, etcd has the alarm %s", taken.Alarm)
	}
}
