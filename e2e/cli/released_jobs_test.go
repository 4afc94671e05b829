package cli_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// These tests continue the jobs that the last release with schema 4, 537b3219, has left unfinished. This build takes a fleet to
// the instant at which the release was killed, and then the release's state from testdata/released replaces its own.
//
// With RELEASE=BINARY, that program does the first part, and its state is continued as it is. UPDATE=1 then writes the samples.

// releasedSite is a site whose hooks write to a log. The hook after a node hangs while the file hang exists.
type releasedSite struct {
	upgradeSite
	program, log, hang string
}

func newReleasedSite(t *testing.T, config fleet.Config) releasedSite {
	t.Helper()
	s := releasedSite{upgradeSite: newUpgradeSite(t, config), program: cmp.Or(os.Getenv("RELEASE"), os.Args[0])}
	s.log, s.hang = filepath.Join(folderOf(s.Fleet), "hooks.log"), filepath.Join(folderOf(s.Fleet), "hang")
	writeFile(t, s.log, "")
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", strings.NewReplacer("LOG", s.log, "HANG", s.hang).Replace(`admin: {listen: none}
upgrade:
  hooks:
  - name: noout
    around: node
    before: {program: [sh, -c, 'echo "set $PROVISION_NODE" >>LOG']}
    after: {program: [sh, -c, 'echo "unset $PROVISION_NODE" >>LOG; while test -e HANG; do sleep 0.1; done']}
`))
	return s
}

// begin starts a command of the release.
func (s releasedSite) begin(args ...string) *process {
	s.t.Helper()
	return startProgram(s.t, s.program, append(args, "--config", s.ConfigFile())...)
}

func (s releasedSite) until(what string, holds func() bool) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for !holds() {
		if clock.Sleep(ctx, 20*time.Millisecond) != nil {
			s.t.Fatal("waited in vain for", what)
		}
	}
}

func (s releasedSite) kill(p *process) {
	s.t.Helper()
	if err := p.cmd.Process.Kill(); err != nil {
		s.t.Fatal(err)
	}
	p.end()
}

// useState leaves the site with the release's state, and its snapshot if it has one. pairs are more placeholders and their values.
func (s releasedSite) useState(name, snapshot string, pairs ...string) {
	s.t.Helper()
	dir, sample := folderOf(s.Fleet), filepath.Join("testdata/released", name+"-schema-4.json")
	path, octets := filepath.Join(dir, "state", "state.db"), strings.SplitAfter(s.Controller(), ".")
	pairs = append(pairs, "{{dir}}", dir, "{{network}}", octets[0]+octets[1])
	if s.program == os.Args[0] {
		state := loadStoredState(s.t, sample)
		state.write(s.t, path, strings.NewReplacer(pairs...))
		if released := filepath.Join(dir, "backups", state.Snapshot); snapshot != "" {
			if err := errors.Join(os.MkdirAll(filepath.Dir(released), 0o700), os.Rename(snapshot, released)); err != nil {
				s.t.Fatal(err)
			}
		}
	} else if os.Getenv("UPDATE") != "" {
		slices.Reverse(pairs)
		state := readStoredState(s.t, path, strings.NewReplacer(pairs...))
		state.Snapshot = strings.TrimPrefix(snapshot, filepath.Join(dir, "backups")+"/")
		state.save(s.t, sample)
	}
	s.t.Cleanup(func() {
		if _, err := os.Stat(path + ".schema-4"); err != nil {
			s.t.Errorf("the state was not migrated from schema 4: %v", err)
		}
	})
}

// runOf returns the ID of the only job in the history of a cluster.
func (s releasedSite) runOf(cluster string) string {
	s.t.Helper()
	history := s.history(cluster)
	if len(history) != 1 {
		s.t.Fatalf("the history of %s is %+v", cluster, history)
	}
	return history[0].ID
}

func (s releasedSite) history(cluster string) (history []store.Past) {
	s.t.Helper()
	r := provision(s.t, "history", "--config", s.ConfigFile(), "--cluster", cluster, "-o", "json")
	if err := unmarshalStrict([]byte(r.out), &history); err != nil {
		s.t.Fatalf("%v: %+v", err, r)
	}
	return history
}

func (s releasedSite) hooksRan(want ...string) {
	s.t.Helper()
	if diff := gocmp.Diff(strings.Join(want, "\n")+"\n", textOf(s.t, s.log)); diff != "" {
		s.t.Errorf("hooks (-want +got):\n%s", diff)
	}
}

// killUpgrade kills a process when node-02 is upgraded and node-03 reboots. With a daemon, that is the daemon.
func (s releasedSite) killUpgrade(daemon *process) {
	s.t.Helper()
	resume := s.machine("node-03").PausePOST()
	defer resume()
	p := s.begin(slices.Concat([]string{"upgrade", "--cluster", "prod", "--to", after, "--single-node", "--yes", "-o", "json"}, withoutKubernetes)...)
	p.await("the reboot of node-03", func(e store.Event) bool {
		return e.Node == "node-03" && strings.HasPrefix(e.Message, "waiting for its reboot")
	})
	if s.kill(p); daemon != nil {
		s.kill(daemon)
	}
}

// isUpgraded checks that a run has ended, with one installation and one reboot of each node, and no hook left open.
func (s releasedSite) isUpgraded(cluster, run string) {
	s.t.Helper()
	s.allRun(after)
	for _, m := range s.Machines() {
		if len(m.Boots()) != 2 || m.Installers() != 1 {
			s.t.Errorf("%s had %d boots and %d installers, want 2 and 1", m.Name, len(m.Boots()), m.Installers())
		}
	}
	s.hooksRan("set node-02", "unset node-02", "set node-03", "set node-03", "unset node-03", "set node-01", "unset node-01") // a new process repeats an open hook
	if history := s.history(cluster); len(history) != 1 || history[0].ID != run || history[0].Outcome != store.PastDone {
		s.t.Errorf("the history is %+v, want only the finished run %s", history, run)
	}
}

func oneAndTwo() fleet.Config {
	return fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}}}
}

func TestI8AReleasesUnfinishedUpgradeContinuesAlsoUnderAnotherName(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"prod", "renamed"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newReleasedSite(t, oneAndTwo())
			s.killUpgrade(nil)
			s.useState("upgrade", "")
			run := s.runOf("prod")
			if nodes := filepath.Join(folderOf(s.Fleet), "nodes"); name != "prod" {
				if err := os.Rename(filepath.Join(nodes, "prod"), filepath.Join(nodes, name)); err != nil {
					t.Fatal(err)
				}
			}
			provision(t, slices.Concat([]string{"upgrade", "--config", s.ConfigFile(), "--cluster", name, "--continue", "--single-node", "--yes"}, withoutKubernetes)...).says(t, exitDone)
			s.isUpgraded(name, run)
		})
	}
}

func TestI8ANewDaemonContinuesTheUpgradeOfAReleasesDaemonByItself(t *testing.T) {
	t.Parallel()
	s := newReleasedSite(t, oneAndTwo())
	daemon := s.begin("serve", "--log-level", "error")
	client, err := client.New(client.Endpoint{Socket: filepath.Join(folderOf(s.Fleet), "state", "run.sock")})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	s.until("the daemon to lead", func() bool { health, err := client.Ready(t.Context()); return err == nil && health.OK })
	s.killUpgrade(daemon)
	s.useState("daemon-upgrade", "")
	run := s.runOf("prod")

	d := startDaemon(t, s.Fleet)
	d.until("the end of the upgrade", func() bool {
		all, err := d.Upgrades(t.Context())
		return err == nil && len(all) == 1 && !all[0].Active && !all[0].Finished.IsZero()
	})
	d.stop()
	s.isUpgraded("prod", run)
}

func TestI8AReleasesUnfinishedRemovalContinuesAndRunsTheHookThatItOwes(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		interrupt func(s releasedSite, begin func() *process)
		hooks     []string
	}{
		"removal-draining": {releasedSite.killInDrain, []string{"set node-03", "unset node-03", "set node-03", "unset node-03"}},
		"removal-wiped":    {releasedSite.killInLastHook, []string{"set node-03", "unset node-03", "unset node-03"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newReleasedSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
			tt.interrupt(s, func() *process { return s.begin("remove", "node-03", "--cluster", "prod", "--yes", "-o", "json") })
			s.useState(name, "")

			s.remove("node-03", "--yes").says(t, exitDone)
			s.hooksRan(tt.hooks...)
			if left := []string{"node-01", "node-02"}; !slices.Equal(s.etcdMembers(), left) || !slices.Equal(s.nodeObjects(), left) || s.machine("node-03").Powered() {
				t.Errorf("etcd has %v and Kubernetes %v, and node-03 is on: %t", s.etcdMembers(), s.nodeObjects(), s.machine("node-03").Powered())
			}
		})
	}
}

// killInDrain kills a removal while a PodDisruptionBudget blocks it.
func (s releasedSite) killInDrain(begin func() *process) {
	s.t.Helper()
	api, labels := s.Kubernetes("prod"), map[string]string{"app": "db"}
	budget := kubeapi.Budget{Name: "db", Match: labels, MinAvailable: 1, Unseen: true}
	if err := errors.Join(api.AddPod(s.t.Context(), kubeapi.Pod{Name: "db", Node: "node-03", Owner: "ReplicaSet", Labels: labels}), api.AddBudget(s.t.Context(), budget)); err != nil {
		s.t.Fatal(err)
	}
	p := begin()
	p.await("the drain", func(e store.Event) bool { return strings.HasPrefix(e.Message, "draining node-03") })
	s.kill(p)
	budget.Unseen, budget.Expected, budget.Healthy, budget.Desired, budget.Allowed = false, 2, 2, 1, 1
	if err := api.SetBudget(s.t.Context(), budget); err != nil {
		s.t.Fatal(err)
	}
}

// killInLastHook kills a removal when its node has left, and only the state shows that a hook has not finished.
func (s releasedSite) killInLastHook(begin func() *process) {
	s.t.Helper()
	writeFile(s.t, s.hang, "")
	p := begin()
	s.until("the hook", func() bool { return strings.Contains(textOf(s.t, s.log), "unset") })
	s.kill(p)
	if err := os.Remove(s.hang); err != nil {
		s.t.Fatal(err)
	}
}

func TestI8AReleasesRestoreThatWasKilledAfterTheWipeContinues(t *testing.T) {
	t.Parallel()
	s := newReleasedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	key, recipient := newAgeKey(t)
	r := restoreSite{upgradeSite: s.upgradeSite, key: key, backups: filepath.Join(folderOf(s.Fleet), "backups")}
	edit(t, s.Fleet, "provision.yaml", "talos:\n", fmt.Sprintf("backup: {folder: %q, recipients: [%s], interval: 0s}\ntalos:\n", r.backups, recipient))
	s.StoreData("prod", "backed up")
	take := exec.CommandContext(t.Context(), s.program, "cluster", "backup", "take", "--cluster", "prod", "--config", s.ConfigFile())
	take.Env = append(os.Environ(), asProvision+"=1")
	if out, err := take.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.StoreData("prod", "newer")
	snapshot := r.plan("--accept-data-loss").Snapshot

	resume := s.PausePOST()
	p := s.begin("cluster", "restore", "prod", "--identity", key, "--accept-data-loss", "--yes", "-o", "json")
	p.await("the reboots", func(e store.Event) bool { return strings.HasPrefix(e.Message, "wait until etcd has no data") })
	s.until("the wipes", func() bool {
		return !slices.ContainsFunc(s.Machines(), func(m *fleet.Machine) bool { return m.Disk.State().EtcdMember != 0 })
	})
	s.kill(p)
	resume()
	s.useState("restore", snapshot.Location, "{{checksum}}", snapshot.Checksum)

	r.awaitEmpty(threePlanes...)
	if plan := r.plan(); plan.Continues != s.runOf("prod") {
		t.Errorf("the plan does not continue the restore: %+v", plan)
	}
	r.provision("cluster", "backup", "take", "--cluster", "prod").says(t, exitFailed, "cluster restore prod")
	r.restore("--yes").says(t, exitDone)
	r.isRestored("backed up", 1, threePlanes...)
	if diff := gocmp.Diff(s.each(2), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	r.takeBackup("prod")
}
