package servicecmd

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// damageHeldState returns a state folder whose last write was a hold, after an edit of its file.
func damageHeldState(t *testing.T, damage func(file []byte) []byte) string {
	t.Helper()

	dir, _ := stateFolder(t)
	path := filepath.Join(dir, "state.db")

	s, err := store.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.SetHold(store.Hold{Cluster: "a", Node: "n1", Reason: "a fan"}), s.Close()); err != nil {
		t.Fatal(err)
	}

	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, path, string(damage(file)))

	return dir
}

func TestADamagedRecordLeavesNoBackup(t *testing.T) {
	t.Parallel()

	state := damageHeldState(t, func(file []byte) []byte {
		return bytes.ReplaceAll(file, []byte(`"reason":"a fan"`), []byte(`"reason"?"a fan"`))
	})
	folder := t.TempDir()

	status, out, errOut := stateCLI(t, state, "backup", filepath.Join(folder, "backup"))

	if files, err := os.ReadDir(folder); status != session.ExitFailed || err != nil || len(files) > 0 {
		t.Errorf("status %d, files %v, error %v\n%s%s", status, files, err, out, errOut)
	}
}

func TestI11AStateWithAnInvalidMetaPageWarnsAndItsBackupHasTheHold(t *testing.T) {
	t.Parallel()

	for page := range 2 {
		state := damageHeldState(t, func(file []byte) []byte {
			clear(file[page*os.Getpagesize():][:512])

			return file
		})
		backup := filepath.Join(t.TempDir(), "backup")

		if status, _, errOut := stateCLI(t, state, "check"); status != session.ExitFailed {
			t.Errorf("page %d: the check has status %d\n%s", page, status, errOut)
		}
		if status, _, errOut := stateCLI(t, state, "backup", backup); status != session.ExitDone || errOut == "" {
			t.Fatalf("page %d: the backup has status %d, and the warning %q", page, status, errOut)
		}

		s, err := store.OpenReadOnly(backup)
		if err != nil {
			t.Fatal(err)
		}

		holds, err := s.Holds()
		if err := errors.Join(err, s.Close()); err != nil || len(holds) != 1 {
			t.Errorf("page %d: holds %v, error %v", page, holds, err)
		}
	}
}
