package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	agekey "filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// restoreSite has a backup of prod with the data "backed up", and has stored "newer" since.
type restoreSite struct {
	upgradeSite
	key, backups string
}

func newAgeKey(t *testing.T) (file, recipient string) {
	t.Helper()
	identity, err := agekey.GenerateX25519Identity()
	file = filepath.Join(t.TempDir(), "backup.key")
	if err != nil || os.WriteFile(file, []byte("# as age-keygen writes it\n"+identity.String()+"\n"), 0o600) != nil {
		t.Fatal("cannot make a key", err)
	}
	return file, identity.Recipient().String()
}

func newRestoreSite(t *testing.T, config fleet.Config) restoreSite {
	t.Helper()
	if config.Clusters == nil {
		config.Clusters = []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}
	}
	s := restoreSite{upgradeSite: newUpgradeSite(t, config), backups: t.TempDir()}
	var recipient string
	s.key, recipient = newAgeKey(t)
	edit(t, s.Fleet, "provision.yaml", "talos:\n", fmt.Sprintf("backup: {folder: %q, recipients: [%s], interval: 0s}\ntalos:\n", s.backups, recipient))
	s.StoreData("prod", "backed up")
	s.takeBackup("prod")
	s.StoreData("prod", "newer")
	return s
}

func (s restoreSite) provision(args ...string) result {
	s.t.Helper()
	return provision(s.t, append(args, "--config", s.ConfigFile())...)
}

func (s restoreSite) takeBackup(cluster string) {
	s.t.Helper()
	s.provision("cluster", "backup", "take", "--cluster", cluster).says(s.t, exitDone)
}

func (s restoreSite) restoreArgs(args ...string) []string {
	return append([]string{"cluster", "restore", "prod", "--config", s.ConfigFile(), "--identity", s.key}, args...)
}

func (s restoreSite) restore(args ...string) result {
	s.t.Helper()
	return provision(s.t, s.restoreArgs(args...)...)
}

func (s restoreSite) files(pattern string) []string {
	found, _ := filepath.Glob(filepath.Join(s.backups, pattern)) // the pattern is valid
	return found
}

func (s restoreSite) report() talosnode.ClusterReport {
	all := s.Clusters()
	return all[slices.IndexFunc(all, func(c talosnode.ClusterReport) bool { return c.Name == "prod" })]
}

func (s restoreSite) powerOff(names ...string) {
	s.t.Helper()
	for _, name := range names {
		if err := s.machine(name).PowerOff(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
	}
}

// loseData restarts control planes without their etcd data, and waits until they run.
func (s restoreSite) loseData(names ...string) {
	s.t.Helper()
	s.powerOff(names...)
	for _, name := range names {
		m := s.machine(name)
		if m.Disk.Update(func(d *talosnode.DiskState) { d.EtcdMember = 0 }) != nil || m.PowerOn(s.t.Context(), redfishtest.Boot{}) != nil {
			s.t.Fatal("cannot restart", name)
		}
	}
	s.awaitEmpty(names...)
}

// awaitEmpty waits until control planes run without etcd data.
func (s restoreSite) awaitEmpty(names ...string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	for slices.ContainsFunc(s.plan().ControlPlanes, func(p api.RestorePlane) bool { return slices.Contains(names, p.Node) && p.State != "empty" }) {
		if ctx.Err() != nil {
			s.t.Fatal("the control planes do not come back")
		}
	}
}

func (s restoreSite) plan(args ...string) (plan api.RestorePlan) {
	s.t.Helper()
	r := s.restore(append(args, "--dry-run", "-o", "json")...)
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil {
		s.t.Fatalf("%v: %+v", err, r)
	}
	return plan
}

// refuses checks the code of the refusal, and that no machine and no data has changed.
func (s restoreSite) refuses(code string, args ...string) {
	s.t.Helper()
	boots, remains := s.boots(), s.files("prod/remains-*")
	s.restore(append(args, "--yes")...).says(s.t, exitRefused, "refused ("+code+")")
	if c := s.report(); c.Data != "newer" || !cmp.Equal(boots, s.boots()) || !cmp.Equal(remains, s.files("prod/remains-*")) {
		s.t.Errorf("the refusal %s has touched something: data %q, boots %v", code, c.Data, s.boots())
	}
}

func (s restoreSite) isRestored(data string, recoveries int, members ...string) {
	s.t.Helper()
	if c := s.report(); c.Data != data || c.Recoveries != recoveries || c.Splits != 0 || c.Bootstraps != 0 || !slices.Equal(c.Members, members) {
		s.t.Errorf("want %q on %v after %d recoveries, got %+v", data, members, recoveries, c)
	}
}

var threePlanes = []string{"node-01", "node-02", "node-03"}

func TestOneCommandRestoresAClusterWithoutQuorumAndKeepsItsOldData(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{})
	s.refuses("quorum")
	s.loseData("node-01", "node-03")
	s.restore().says(t, exitRefused, "--yes")

	s.restore("--yes").says(t, exitDone)
	s.isRestored("backed up", 1, threePlanes...)
	if diff := cmp.Diff(map[string]int{"node-01": 2, "node-02": 2, "node-03": 2, "node-04": 1}, s.boots()); diff != "" {
		t.Errorf("only the control plane with data may reboot (-want +got):\n%s", diff)
	}
	var history []store.Past
	if err := json.Unmarshal([]byte(s.provision("history", "-o", "json").out), &history); err != nil || len(history) != 1 || history[0].Kind != "restore" || history[0].Outcome != store.PastDone {
		t.Errorf("the history is %+v (%v)", history, err)
	}

	remains := s.files("prod/remains-*node-02*")
	if len(remains) != 1 {
		t.Fatalf("the saved databases are %q", s.files("prod/*"))
	}
	s.restoreDespiteQuorum("--snapshot", remains[0])
	s.isRestored("newer", 2, threePlanes...)
}

// Package recovery tests the other refusals.
func TestI12AnotherClustersSnapshotOrAWrongKeyIsRefusedWithNothingTouched(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}, {Name: "stage", ControlPlanes: 1}}})
	s.takeBackup("stage")
	otherKey, _ := newAgeKey(t)
	s.refuses("snapshot-unusable", "--identity", otherKey)
	s.refuses("snapshot-foreign", "--snapshot", s.files("stage/etcd-*")[0])
	s.restore("--yes", "--snapshot", "etcd-none").says(t, exitUsage)
}

func TestI14ARestoreNeverLeavesAControlPlaneThatCouldFormASecondCluster(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{})
	s.powerOff("node-01", "node-02")
	s.machine("node-02").SwitchOnSilently()
	s.refuses("unreachable")
	s.refuses("alive", "--lost", "node-02,node-03")
	s.restore("--yes", "--lost", "node-04").says(t, exitUsage)

	const reinstall = "provision install --cluster prod --node node-01 --reinstall node-01"
	s.restore("--yes", "--lost", "node-02").says(t, exitDone, reinstall, "--lost node-02: ")
	s.isRestored("backed up", 1, "node-03")
	staysOff := func() {
		t.Helper()
		s.provision("release", "node-01", "--cluster", "prod").says(t, exitUsage)
		for _, order := range []string{"on", "cycle"} {
			s.provision("bmc", "power", order, "--node", "node-01", "--cluster", "prod", "--yes").says(t, exitRefused, reinstall)
		}
		s.provision("install", "--cluster", "prod", "--node", "node-01", "--yes").says(t, exitRefused, reinstall)
		s.provision("plan", "--cluster", "prod").says(t, exitRefused, reinstall)
		s.provision("status").says(t, exitDone, reinstall)
		s.provision("describe", "node-01").says(t, exitDone, reinstall)
		s.provision("cluster", "health", "prod", "--timeout", "1s").says(t, exitFailed, reinstall)
		if s.machine("node-01").Powered() {
			t.Fatal("a machine with the old data was powered on")
		}
	}
	staysOff()
	s.provision("reboot", "--cluster", "prod", "--no-drain", "--dry-run").says(t, exitRefused, reinstall)
	s.provision("bmc", "power", "off", "--node", "node-02", "--cluster", "prod", "--yes").says(t, exitDone)
	d := startDaemon(t, s.Fleet)
	staysOff()
	d.stop()

	s.runPrinted(s.provision("status"), "provision install", "--yes").says(t, exitDone)
	s.isRestored("backed up", 1, "node-01", "node-03")
	if r := s.provision("status"); strings.Contains(r.out, reinstall) || !strings.Contains(r.out, "--reinstall node-02") {
		t.Errorf("only node-02 must be stale now:\n%s", r.out)
	}
	s.provision("bmc", "power", "on", "--node", "node-01", "--cluster", "prod", "--yes").says(t, exitDone)
}

// runPrinted runs the first command line of an output that begins with some words.
func (s restoreSite) runPrinted(r result, words string, more ...string) result {
	s.t.Helper()
	line := regexp.MustCompile(words + "[^`#\n]*").FindString(r.out + r.err)
	if line == "" {
		s.t.Fatalf("%q was not printed: %+v", words, r)
	}
	return s.provision(append(strings.Fields(line)[1:], more...)...)
}

func TestWipedControlPlanesAreInstalledWithoutAnEtcdAndThenRestored(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	s.powerOff(threePlanes...)
	for _, m := range s.Machines() {
		if err := m.Disk.Wipe(); err != nil {
			t.Fatal(err)
		}
	}
	refused := s.restore("--yes")
	refused.says(t, exitRefused, "refused (unreachable)")
	s.runPrinted(refused, "provision install", "--yes").says(t, exitDone)
	s.runPrinted(refused, "provision cluster restore", "--yes", "--identity", s.key).says(t, exitDone)
	s.isRestored("backed up", 1, threePlanes...)
}

func TestI16ARestoreWipesOnlyThePartitionWithEtcdAndNamesWhatElseIsOnIt(t *testing.T) {
	t.Parallel()
	const replica = "/var/lib/longhorn/replicas/a"
	s := newRestoreSite(t, fleet.Config{TalosVersion: after, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}, Adjust: func(m *fleet.Machine) {
		if m.AddVolume("archive", "/dev/vdb"); m.Name != "node-03" {
			m.AddVolume("ETCD", "/dev/vdb")
		}
	}})
	for _, m := range s.Machines() {
		if err := m.Disk.Update(func(d *talosnode.DiskState) { d.HostFiles = []string{replica, "/var/log/audit/kube.log"} }); err != nil {
			t.Fatal(err)
		}
	}
	archive := func(m *fleet.Machine) string {
		all := m.Partitions()
		return all[slices.IndexFunc(all, func(p talosnode.Partition) bool { return p.Label == "u-archive" })].UUID
	}
	before := archive(s.machine("node-01"))
	s.refuses("volumes", "--accept-data-loss")

	planes := s.plan("--accept-data-loss", "--wipe-volumes", "/var/lib/longhorn").ControlPlanes
	if own, shared := planes[0].Destroys[0], planes[2].Destroys[0]; !strings.HasPrefix(own, "ETCD on /dev/vdb") || !strings.HasPrefix(shared, "EPHEMERAL, /var/lib/longhorn") {
		t.Errorf("the plan destroys %q and %q", own, shared)
	}
	s.restoreDespiteQuorum("--wipe-volumes", "/var/lib/longhorn")
	s.isRestored("backed up", 1, threePlanes...)
	if kept := s.machine("node-01"); archive(kept) != before || !slices.Contains(kept.Disk.State().HostFiles, replica) || s.machine("node-03").Disk.State().HostFiles != nil {
		t.Error("a node with an ETCD partition must keep everything else, and one without must lose EPHEMERAL")
	}
}

// killAt starts a restore, and kills it at the first event that begins with a text.
func (s restoreSite) killAt(at string, args ...string) {
	s.t.Helper()
	p := startCommand(s.t, s.restoreArgs(append(args, "--yes", "-o", "json")...)...)
	p.await(at, func(e store.Event) bool { return strings.HasPrefix(e.Message, at) })
	_ = p.cmd.Process.Signal(syscall.SIGKILL) // after its last step, it may have ended
	p.end()
}

// Package recovery has a kill at each step, on the virtual clock.
func TestI8ARestoreSurvivesAKill(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	s.powerOff("node-03")
	p, resume := s.pauseAfterWipe()
	_ = p.cmd.Process.Kill() // end reports a process that goes on
	p.end()
	resume()
	s.awaitEmpty("node-01", "node-02")
	nodes := filepath.Join(filepath.Dir(s.ConfigFile()), "nodes")
	if err := os.Rename(filepath.Join(nodes, "prod"), filepath.Join(nodes, "weir")); err != nil {
		t.Fatal(err)
	}
	status := s.provision("status", "--cluster", "weir", "-o", "wide") // it prints no early table
	plan := s.provision("plan", "--cluster", "weir", "--node", "node-01", "--until", "installed")
	for _, r := range []result{status, plan} {
		first, _, _ := strings.Cut(r.out, "\n\n")
		advisesResume := strings.Count(r.out, "provision resume") > strings.Count(r.out, "provision resume --cluster weir --abandon")
		if !strings.Contains(first, "provision cluster restore weir") || advisesResume {
			t.Errorf("the restore must come first, and no resume be advised:\n%s", r.out)
		}
	}
	plan.says(t, exitRefused)
	s.runPrinted(status, "provision cluster restore", "--yes", "--identity", s.key).says(t, exitDone, "--accept-data-loss (from the unfinished restore)")
	s.isRestored("backed up", 1, "node-01", "node-02")
	s.provision("status", "--cluster", "weir").says(t, exitDone, "suspended", "--cluster weir --node node-03 --reinstall node-03")
}

func TestAnUnfinishedRestoreKeepsOtherWorkOffTheClusterUntilItIsAbandoned(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	older := s.files("prod/etcd-*")[0]
	s.takeBackup("prod")
	resume := s.PausePOST()
	s.killAt("wait until etcd has no data", "--accept-data-loss")
	resume()

	s.restore("--yes", "--snapshot", older).says(t, exitRefused, "refused (restore-unfinished)")
	s.provision("cluster", "backup", "take", "--cluster", "prod").says(t, exitFailed, "cluster restore prod")
	backup, moved := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "moved")
	s.provision("state", "backup", backup).says(t, exitDone)
	stateRestored := s.provision("state", "restore", backup, "--state", moved)
	abandoned := s.restore("--abandon")
	abandoned.says(t, exitDone, "EMPTY", "node-01")
	s.restore("--abandon").says(t, exitUsage)
	for s.plan().ControlPlanes[0].State != "empty" {
		if t.Context().Err() != nil {
			t.Fatal("the control plane does not come back")
		}
	}
	s.runPrinted(abandoned, "provision cluster restore", "--dry-run").says(t, exitDone)
	var left api.RestorePlan
	r := s.runPrinted(stateRestored, "provision cluster restore", "--identity", s.key, "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &left); err != nil || r.status != exitDone || left.Continues == "" {
		t.Errorf("the restored state must still have the unfinished restore: %+v, %v", r, err)
	}
	s.restore("--yes", "--snapshot", filepath.Base(older)).says(t, exitDone)
	s.isRestored("backed up", 1, "node-01")
}

// pauseAfterWipe starts a restore, and returns when no disk has data of etcd, and no machine can boot.
func (s restoreSite) pauseAfterWipe(args ...string) (p *process, resume func()) {
	s.t.Helper()
	resume = s.PausePOST()
	p = startCommand(s.t, s.restoreArgs(append(args, "--accept-data-loss", "--yes", "-o", "json")...)...)
	p.await("the reboots", func(e store.Event) bool { return strings.HasPrefix(e.Message, "wait until etcd has no data") })
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	for slices.ContainsFunc(s.Machines(), func(m *fleet.Machine) bool { return m.Powered() && m.Disk.State().EtcdMember != 0 }) {
		if clock.Sleep(ctx, 10*time.Millisecond) != nil {
			s.t.Fatal("the control planes are not wiped")
		}
	}
	return p, resume
}

// restoreDespiteQuorum lets no machine boot before all are wiped. An emulated one reboots within milliseconds, and could
// rejoin the old etcd before the others have even got their orders.
func (s restoreSite) restoreDespiteQuorum(args ...string) {
	s.t.Helper()
	p, resume := s.pauseAfterWipe(args...)
	resume()
	if status := p.end(); status != exitDone {
		s.t.Fatalf("the restore ends with status %d", status)
	}
}

func TestI19ADaemonNeverContinuesARestoreAndKeepsNoKey(t *testing.T) {
	t.Parallel()
	s := newRestoreSite(t, fleet.Config{})
	first := startDaemon(t, s.Fleet)
	p, resume := s.pauseAfterWipe()
	first.kill()
	_ = p.cmd.Process.Kill() // it may have noticed, and ended
	p.end()
	resume()

	second := startDaemon(t, s.Fleet)
	second.until("empty control planes", func() bool {
		return !slices.ContainsFunc(s.plan().ControlPlanes, func(p api.RestorePlane) bool { return p.State != "empty" })
	})
	second.stays("there is no etcd", func() bool { return s.report().Recoveries+s.report().Bootstraps == 0 })
	s.restore("--yes").says(t, exitDone)
	s.isRestored("backed up", 1, threePlanes...)
	if all, err := second.Suspensions(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("the cluster must stay suspended: %+v, %v", all, err)
	}

	second.stop()
	written := first.log.String() + second.log.String()
	err := filepath.WalkDir(filepath.Dir(s.ConfigFile()), func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			var content []byte
			content, err = os.ReadFile(name)
			written += string(content)
		}
		return err
	})
	if err != nil || strings.Contains(written, "AGE-SECRET-KEY") {
		t.Errorf("the log or the state has the age key (%v)", err)
	}
}
