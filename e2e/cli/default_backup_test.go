package cli_test

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/undertest"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

var loneControlPlane = fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}}

func TestI31WithoutAnySettingALostEtcdIsRestoredByThePrintedStep(t *testing.T) {
	t.Parallel()

	site := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	state := filepath.Join(folderOf(site.Fleet), "state")
	s := restoreSite{upgradeSite: site, backups: filepath.Join(state, "backups")}

	s.StoreData("prod", "backed up")
	s.upgradeTo(after, "--yes").says(t, exitDone)
	s.StoreData("prod", "newer")

	// A new host has the inventory and the snapshots.
	if err := os.Remove(filepath.Join(state, "state.db")); err != nil {
		t.Fatal(err)
	}

	if verified := backupData[api.VerifiedSnapshot](site, "verify", "prod"); !verified.Encrypted || verified.Ownership != "own" {
		t.Errorf("the snapshot of the upgrade is %+v", verified)
	}

	s.powerOff("node-01", "node-03")

	printed := s.provision("cluster", "health").out

	step := regexp.MustCompile(`provision (cluster restore [^\n` + "`" + `]*)`).FindStringSubmatch(printed)
	if step == nil {
		t.Fatalf("no restore is advised:\n%s", printed)
	}

	provision(t, append(strings.Fields(step[1]), "--yes")...).says(t, exitDone)
	s.isRestored("backed up", 1, "node-02")

	remains := s.files("prod/remains-*")
	if len(remains) != 1 || !strings.HasPrefix(textOf(t, remains[0]), agekeys.Magic) {
		t.Fatalf("want one encrypted database among %q", s.files("prod/*"))
	}

	s.backup("verify", "prod", "--snapshot", remains[0]).says(t, exitDone)
}

func TestAFailingDefaultBackupIsShownAndBlocksNoRollout(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, loneControlPlane)
	state := filepath.Join(folderOf(s.Fleet), "state")

	if err := os.MkdirAll(state, 0o700); err != nil {
		t.Fatal(err)
	}

	writeFile(t, filepath.Join(state, "backups"), "no folder, not even for root")

	s.upgradeTo(after, "--single-node", "--yes").says(t, exitDone, "note (snapshot-failed)", "continuing without an etcd snapshot")
	s.allRun(after)

	startDaemon(t, s.Fleet).untilCondition("degraded", func(c api.Condition) bool { return c.Has(api.BlockerBackup) })
}

func TestADaemonBacksUpWithoutASettingAndAnIntervalOfZeroEndsThat(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, loneControlPlane)
	list := func() []api.Snapshot { return backupData[[]api.Snapshot](s, "list", "prod") }

	d := startDaemon(t, s.Fleet)
	s.eventually("a scheduled snapshot", func() bool { return len(list()) > 0 })
	d.stop()

	scheduled := list()

	edit(t, s.Fleet, "provision.yaml", "talos:\n", "backup: {interval: 0s}\ntalos:\n")
	s.upgradeTo(after, "--single-node", "--yes").says(t, exitDone)

	if all := list(); !slices.Equal(all, scheduled) {
		t.Errorf("the snapshots are %+v, want %+v", all, scheduled)
	}
}

func TestAClusterWithoutTheKeyOfItsEtcdCAGetsNeitherPlainSnapshotsNorAnAlarm(t *testing.T) {
	t.Parallel()

	s, plain := newUpgradeSite(t, loneControlPlane), t.TempDir()
	s.dropDefaults("machineConfig")
	s.backup("take", "prod").says(t, exitUsage, "backup.recipients")

	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", "upgrade:\n  snapshots: "+plain+"\n")

	d := startDaemon(t, s.Fleet)
	d.untilCondition("Ready", func(c api.Condition) bool { return c.Status == api.ConditionReady })
	d.stop()

	if all := backupData[[]api.Snapshot](s, "list", "prod"); len(all) > 0 {
		t.Errorf("the daemon has stored %+v", all)
	}
}

func TestASnapshotFromBeforeARotationIsRestoredWithTheNewBundleAlone(t *testing.T) {
	t.Parallel()

	site := newCredentialSite(t, 0)
	s := restoreSite{upgradeSite: site.upgradeSite}

	s.StoreData("prod", "backed up")
	taken := backupData[api.TakenSnapshot](s.upgradeSite, "take", "prod")
	s.StoreData("prod", "newer")

	s.provision("cluster", "rotate", "prod", "--secrets", "talos-ca", "--single-node", "--yes").says(t, exitDone)
	s.provision("cluster", "restore", "prod", "--snapshot", taken.Name, "--accept-data-loss", "--yes").says(t, exitDone)

	if data := s.report().Data; data != "backed up" {
		t.Errorf("etcd has %q", data)
	}
}

func TestAnEncryptedBundleOpensTheSnapshotsOfItsPlainForm(t *testing.T) {
	t.Parallel()

	site, keys := newCredentialSite(t, 0), needs.NewKeys(t)
	s := restoreSite{upgradeSite: site.upgradeSite}

	s.StoreData("prod", "backed up")
	s.backup("take", "prod").says(t, exitDone)
	s.StoreData("prod", "newer")

	keys.Encrypt(t, site.path(rotatedBundle))

	env := []string{"SOPS_AGE_KEY_FILE=" + keys.KeyFile, "PATH=" + filepath.Dir(keys.Program) + ":" + os.Getenv("PATH")}
	bootedSite{t, folderOf(s.Fleet)}.apart(env, "cluster", "restore", "prod", "--accept-data-loss", "--yes").says(t, exitDone)

	if data := s.report().Data; data != "backed up" {
		t.Errorf("etcd has %q", data)
	}
}

func TestI9TheKeyOfTheSnapshotsOnlyGoesIntoAPipe(t *testing.T) {
	t.Parallel()

	s := newBootedSite(t)
	s.init(plainAnswers).says(t, exitDone)

	args := []string{"cluster", "backup", "key", "prod", "--config", s.path("provision.yaml")}

	terminal, person := undertest.OpenAgreeingTerminal(t)
	defer func() { _, _ = terminal.Close(), person.Close() }()

	if status := cli.Run(t.Context(), args, session.Caller{Out: terminal, ErrOut: io.Discard}); status != exitUsage {
		t.Errorf("on a terminal, the status is %d", status)
	}

	provision(t, args...).says(t, exitDone, "PRIVATE KEY")
}
