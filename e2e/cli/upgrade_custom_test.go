package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/job/rollout"
)

// The user writes checks and hooks into provision.yaml. They apply to each node.
func TestChecksAndHooksOfTheConfigurationAreKept(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "upgrades many machines")
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne})
	dir := t.TempDir()
	log, sick := filepath.Join(dir, "log"), filepath.Join(dir, "sick")
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", strings.NewReplacer("LOG", log, "SICK", sick).Replace(`upgrade:
  checks:
  - {name: disks, timeout: 1s, program: [sh, -c, 'test ! -e SICK || { echo "a disk of $PROVISION_CLUSTER is lost"; exit 1; }']}
  hooks:
  - {name: noout, around: node, before: {program: [sh, -c, 'echo "set $PROVISION_NODE" >>LOG']}, after: {program: [sh, -c, 'echo "unset $PROVISION_NODE" >>LOG']}}
`))
	// The hooks in the files of the cluster are added to these.
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", strings.ReplaceAll(`upgrade:
  hooks:
  - {name: freeze, around: upgrade, before: {program: [sh, -c, 'echo freeze >>LOG']}, after: {program: [sh, -c, 'echo thaw >>LOG']}}
talosconfig:`, "LOG", log))
	writeFile(t, sick, "")
	saw := "the check disks does not pass: sh exited with status 1: a disk of prod is lost"
	s.command(append(withoutKubernetes, "--single-node", "--to", after, "--dry-run")...).says(t, exitDone, "note (check-failed): "+saw, "a run waits up to 1s for it")

	r, events := s.run("--single-node")
	r.says(t, exitRefused, saw)
	told := ""
	for _, e := range events {
		message, _, _ := strings.Cut(e.Message, " (until ")
		told += e.Node + " " + message + ": " + e.Error + "\n"
	}
	pull := " pulling factory.talos.dev/metal-installer/" + fleet.VanillaSchematic + ":" + after + " on node-[01-02]: \n"
	if want := pull + "node-02 waiting: " + saw + ": \nnode-02 " + rollout.ErrParked.Error() + ": " + saw + "\n"; told != want {
		t.Errorf("events:\n%s\nwant:\n%s", told, want)
	}
	s.allRun(before)

	if err := os.Remove(sick); err != nil {
		t.Fatal(err)
	}
	r, _ = s.run("--single-node")
	r.says(t, exitDone)
	s.allRun(after)
	if diff := cmp.Diff("freeze\nset node-02\nunset node-02\nset node-01\nunset node-01\nthaw\n", textOf(t, log)); diff != "" {
		t.Error(diff)
	}
}
