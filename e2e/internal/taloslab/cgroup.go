package taloslab

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/e2e/needs"
)

// janitor removes a lab's cgroup ($1) and its files ($2) when its stdin ends. The kernel removes
// everything else together with the lab's namespaces.
const janitor = `read -r _
echo 1 >"$1/cgroup.kill"
for _ in $(seq 300); do
	find "$1" -depth -type d -exec rmdir {} + 2>/dev/null && exec rm -rf "$2"
	sleep 0.1
done
exit 1`

// makeCgroup makes a group below the test's own. It needs no controller, so the empty unified tree
// of a host with cgroup v1 will do.
func makeCgroup(t testing.TB, files string) string {
	t.Helper()
	group, err := os.MkdirTemp(ownCgroup(t), "taloslab-")
	if err != nil {
		needs.Lacking(t, "making a cgroup for the Talos lab: %v", err)
	}
	// In a session of its own, the janitor outlives a signal to the test's process group.
	cmd := exec.Command("sh", "-c", janitor, "janitor", group, files) //nolint:noctx // it works when the test has ended
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	alive, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err, os.Remove(group))
	}
	t.Cleanup(func() {
		_ = alive.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("removing the cgroup %s: %v", group, err)
		}
	})
	return group
}

// ownCgroup returns the folder of this process in the cgroup v2 tree.
func ownCgroup(t testing.TB) string {
	t.Helper()
	groups, _ := os.ReadFile("/proc/self/cgroup") // without it, there is no match
	own := regexp.MustCompile(`(?m)^0::(.*)$`).FindSubmatch(groups)
	for _, tree := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		var fs unix.Statfs_t
		if own != nil && unix.Statfs(tree, &fs) == nil && fs.Type == unix.CGROUP2_SUPER_MAGIC {
			return filepath.Join(tree, string(own[1]))
		}
	}
	needs.Lacking(t, "the Talos lab needs a mounted cgroup v2 tree")
	return ""
}
