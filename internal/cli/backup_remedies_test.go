package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/doctor"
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
