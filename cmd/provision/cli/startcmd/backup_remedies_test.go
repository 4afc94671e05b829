package startcmd

import (
	"os"
	"path/filepath"
	"testing"

	agekeys "filippo.io/age"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
)

func TestDoctorChecksTheFolderOfPlainSnapshots(t *testing.T) {
	t.Parallel()
	var c settings.File
	c.Upgrade.Snapshots = t.TempDir()
	if err := os.WriteFile(filepath.Join(c.Upgrade.Snapshots, "stage"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if found := checkBackupStorage(t.Context(), &c, []string{"prod", "stage"}); len(found) != 2 || found[0].Result != doctor.OK || found[1].Result != doctor.Fail {
		t.Errorf("doctor finds %+v", found)
	}
}

func TestDoctorRequiresSharedStorageForTheBackupsOfSeveralControllers(t *testing.T) {
	t.Parallel()

	key, err := agekeys.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}

	const etcd = "etcd://etcd.test:2379"

	for _, tt := range []struct {
		state, folder string
		want          doctor.Result
	}{
		{etcd, "", doctor.Fail},
		{etcd, t.TempDir(), doctor.OK},
		{t.TempDir(), "", doctor.OK},
	} {
		var c settings.File

		c.State, c.Local = tt.state, t.TempDir()
		c.Backup.Folder = tt.folder
		c.Backup.Recipients = []string{key.Recipient().String()}

		if found := checkBackupStorage(t.Context(), &c, []string{"prod"}); len(found) != 1 || found[0].Result != tt.want {
			t.Errorf("with the state %s and the folder %q, doctor finds %+v", tt.state, tt.folder, found)
		}
	}
}
