package cli_test

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	agelib "filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api"
)

// enableBackups writes the section backup with a new key, and more settings in flow style.
func enableBackups(t *testing.T, f *fleet.Fleet, more string) clitest.BackupKey {
	t.Helper()
	key := clitest.NewBackupKey(t)
	edit(t, f, "provision.yaml", "talos:\n", "backup: {recipients: ["+key.Recipient().String()+"], "+more+"}\ntalos:\n")
	return key
}

// plantSnapshot puts an old snapshot into the default folder, and returns its name.
func plantSnapshot(t *testing.T, f *fleet.Fleet, cluster, content string) string {
	t.Helper()
	const name = "etcd-20200101T000000.000Z-g1-i0.snapshot.age"
	folder := filepath.Join(folderOf(f), "state", "backups", cluster)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(folder, name), content)
	return name
}

func (s upgradeSite) backup(args ...string) result {
	s.t.Helper()
	return provision(s.t, slices.Concat([]string{"cluster", "backup"}, args, []string{"--config", s.ConfigFile()})...)
}

// backupData returns what a subcommand prints as JSON.
func backupData[T any](s upgradeSite, args ...string) (data T) {
	s.t.Helper()
	r := s.backup(append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(r.out), &data); err != nil || r.status != exitDone {
		s.t.Fatalf("%v: status %d, %v:\n%s%s", args, r.status, err, r.out, r.err)
	}
	return data
}

// reencrypted returns a stored snapshot after a change of its content, which age cannot notice.
func reencrypted(t *testing.T, k clitest.BackupKey, stored string, change func([]byte) []byte) string {
	t.Helper()
	opened, err := agelib.Decrypt(strings.NewReader(stored), k)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := io.ReadAll(opened)
	if err != nil {
		t.Fatal(err)
	}
	var sealed bytes.Buffer
	w, err := agelib.Encrypt(&sealed, k.Recipient())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(change(plain)); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return sealed.String()
}

func TestSnapshotsAreTakenListedAndVerifiedWithAndWithoutADaemon(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}, {Name: "lab", ControlPlanes: 1}}})
	key := enableBackups(t, s.Fleet, "interval: 0s, keep: 2")
	foreign := textOf(t, backupData[api.TakenSnapshot](s, "take", "lab").Location)

	check := func() {
		s.backup("take", "prod").says(t, exitDone, "stored")
		second, third := backupData[api.TakenSnapshot](s, "take", "prod"), backupData[api.TakenSnapshot](s, "take", "prod")
		if all := backupData[[]api.Snapshot](s, "list", "prod"); !slices.Equal(all, []api.Snapshot{third.Snapshot, second.Snapshot}) {
			t.Errorf("the list is %+v, want %s and %s", all, third.Name, second.Name)
		}
		s.backup("list", "prod").says(t, exitDone, second.Name, third.Name)
		if v := backupData[api.VerifiedSnapshot](s, "verify", "prod", "--identity", key.File); v.Snapshot != third.Snapshot || !v.OwnerChecked || len(v.SHA256) != 64 {
			t.Errorf("verified %+v, want %s", v, third.Name)
		}
		s.backup("verify", "prod", "--identity", clitest.NewBackupKey(t).File).says(t, exitFailed, "no age identity matches")
		s.backup("verify", "prod", "--identity", key.File, "--snapshot", "../lab").says(t, exitUsage, "no such snapshot")
		s.backup("list", "nobody").says(t, exitUsage, "nobody")

		good := textOf(t, third.Location)
		for _, bad := range []struct{ content, says string }{
			{foreign, "Kubernetes CA"},
			{good[:len(good)-1], "cannot be restored"},
			{reencrypted(t, key, good, func(plain []byte) []byte { plain[len(plain)/2] ^= 1; return plain }), "cannot be restored"},
			{"", "cannot be restored"},
		} {
			name := plantSnapshot(t, s.Fleet, "prod", bad.content)
			s.backup("verify", "prod", "--identity", key.File, "--snapshot", name).says(t, exitFailed, bad.says)
		}
		all := backupData[[]api.Snapshot](s, "list", "prod")
		if len(all) != 3 || all[2].Ownership != "unknown" {
			t.Fatalf("the list is %+v, want the name without an ID last, as unknown", all)
		}
		s.backup("list", "prod").says(t, exitDone, "unknown")
		if err := os.Remove(all[2].Location); err != nil { // retention leaves it
			t.Fatal(err)
		}
	}
	check()
	d := startDaemon(t, s.Fleet)
	check()
	d.stop()

	// A member without a quorum may be stale, and must not displace a good snapshot. Those can still be verified.
	kept := backupData[[]api.Snapshot](s, "list", "prod")
	for _, m := range s.Machines()[1:3] {
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	s.backup("take", "prod").says(t, exitFailed, s.Machines()[0].Name)
	if now := backupData[[]api.Snapshot](s, "list", "prod"); !slices.Equal(now, kept) {
		t.Errorf("a failed snapshot has changed the list to %+v", now)
	}
	if err := s.Machines()[0].PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	if v := backupData[api.VerifiedSnapshot](s, "verify", "prod", "--identity", key.File); v.OwnerChecked {
		t.Errorf("the owner was checked without a control plane: %+v", v)
	}
}

func TestI22BackupsFollowAClusterThroughARenameAndASwap(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "blue", ControlPlanes: 1}, {Name: "green", ControlPlanes: 1}}})
	key := enableBackups(t, s.Fleet, "interval: 1h, keep: 2")
	take := func(cluster string) api.Snapshot {
		t.Helper()
		taken := backupData[api.TakenSnapshot](s, "take", cluster)
		if len(taken.Warnings) > 0 || taken.Ownership != "own" || filepath.Base(filepath.Dir(taken.Location)) != cluster {
			t.Errorf("%s has taken %+v", cluster, taken)
		}
		return taken.Snapshot
	}
	has := func(cluster string, want ...api.Snapshot) {
		t.Helper()
		if diff := cmp.Diff(want, backupData[[]api.Snapshot](s, "list", cluster)); diff != "" {
			t.Errorf("the snapshots of %s (-want +got):\n%s", cluster, diff)
		}
		if v := backupData[api.VerifiedSnapshot](s, "verify", cluster, "--identity", key.File); v.Snapshot != want[0] || !v.OwnerChecked {
			t.Errorf("%s has verified %+v, want %s", cluster, v, want[0].Name)
		}
		r := provision(t, "cluster", "restore", cluster, "--identity", key.File, "--accept-data-loss", "--dry-run", "--config", s.ConfigFile())
		if !strings.Contains(r.out, want[0].Name) || r.status == exitRefused {
			t.Errorf("the restore of %s does not use %s: %+v", cluster, want[0].Name, r)
		}
	}

	first := take("blue") // without a daemon, which records no name
	move(t, s.Fleet, "blue", "prod")
	has("prod", first)
	second := take("prod")
	has("prod", second, first)

	d := startDaemon(t, s.Fleet)
	reports := func(want map[string]time.Time) func() bool {
		return func() bool {
			all, _ := d.BackupStatuses(t.Context()) // none after an error
			return len(all) == len(want) && !slices.ContainsFunc(all, func(b api.BackupStatus) bool { return !b.Newest.Equal(want[b.Cluster]) })
		}
	}
	d.until("the scheduled snapshot of green", func() bool { all, _ := d.Snapshots(t.Context(), "green"); return len(all) == 1 })
	third, green := take("prod"), take("green")
	d.until("the status of both", reports(map[string]time.Time{"prod": third.Taken, "green": green.Taken}))

	// One generation has both renames, so the name prod never leaves the inventory.
	d.signal(syscall.SIGSTOP)
	move(t, s.Fleet, "prod", "old")
	move(t, s.Fleet, "green", "prod")
	d.signal(syscall.SIGCONT)
	d.until("the status after the swap", reports(map[string]time.Time{"old": third.Taken, "prod": green.Taken}))
	take("prod")
	older, newer := take("prod"), take("prod")
	has("prod", newer, older)
	has("old", third, second, first)
	fourth := take("old")
	has("old", fourth, third, first)
}

func TestARolloutStoresItsSnapshotAmongTheBackupsOnceTheyAreConfigured(t *testing.T) {
	t.Parallel()
	s, plain := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne}), t.TempDir()
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", "upgrade:\n  snapshots: "+plain+"\n")
	s.policy("{singleNode: true}")
	s.provision("reboot", "--no-drain", "--yes", "--node", "node-01").says(t, exitDone)
	key := enableBackups(t, s.Fleet, "keep: 1")
	s.provision("reboot", "--no-drain", "--yes", "--node", "node-01").says(t, exitDone)
	all := backupData[[]api.Snapshot](s, "list", "prod")
	if len(all) != 2 || !all[0].Encrypted || all[1].Encrypted || !strings.HasPrefix(all[1].Location, plain) {
		t.Fatalf("the snapshots are %+v, want an encrypted one, and the plain one from before", all)
	}
	for _, one := range all {
		s.backup("verify", "prod", "--identity", key.File, "--snapshot", one.Name).says(t, exitDone, "belongs to prod")
	}
}
