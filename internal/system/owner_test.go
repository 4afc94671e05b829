package system

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/e2e/needs"
)

const person, service = 4711, 4712

// underSudo lets the test work in an empty folder, as if the person had called sudo.
func underSudo(t *testing.T) {
	t.Helper()
	needs.Root(t)
	t.Setenv("SUDO_UID", "4711")
	t.Setenv("SUDO_GID", "4711")
	t.Chdir(t.TempDir())
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantOwners(t *testing.T, want map[string]uint32) {
	t.Helper()
	for path, uid := range want {
		var stat unix.Stat_t
		if err := unix.Lstat(path, &stat); err != nil || stat.Uid != uid {
			t.Errorf("%s belongs to %d (%v), want %d", path, stat.Uid, err, uid)
		}
	}
}

func TestOnlyANewFolderGoesToWhoCalledSudo(t *testing.T) {
	underSudo(t)
	must(t, os.Mkdir("old", 0o700), os.Mkdir("served", 0o700), os.Chown("served", service, service))
	for _, folder := range []string{"old", "served", "served/cache", "new/state/"} {
		CreateOwned(folder, 0o700)
	}
	wantOwners(t, map[string]uint32{".": 0, "old": 0, "served": service, "served/cache": service, "new": person, "new/state": person})
}

func TestOnlyTheProgramsOwnFilesGoToTheOwnerOfTheirFolder(t *testing.T) {
	underSudo(t)
	must(t, os.MkdirAll("state/ours/deep", 0o700), os.Mkdir("system", 0o700), os.Chown("state", service, service))
	for _, file := range []string{"state/ours/deep/.file", "state/foreign", "system/a", "system/b"} {
		must(t, os.WriteFile(file, nil, 0o600))
	}
	must(t, os.Symlink("../system", "state/ours.folder"), os.Symlink("../system/a", "state/ours.file"), os.Link("system/b", "state/ours.hard"))
	must(t, RestoreOwner("state", "ours*"))
	wantOwners(t, map[string]uint32{"state/ours": service, "state/ours/deep/.file": service, "state/foreign": 0, "system": 0, "system/a": 0, "system/b": 0})
}
