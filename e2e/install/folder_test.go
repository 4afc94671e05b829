package install_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

func TestTheManualLeadsFromTheFolderOfInitToTheService(t *testing.T) {
	installs(t)
	needs.Program(t, "systemd-nspawn")
	needs.Program(t, "sudo")
	folder := share(t, map[string]string{
		"provision.deb": built(t), "ipxe": filepath.Join(cache(t), "ipxe"), "service.sh": script(t, "folder.sh"),
	})
	_, steps, _ := strings.Cut(read(t, repository(t), "docs/operations.md"), "## Serve a local directory\n")
	_, steps, _ = strings.Cut(steps, "```sh\n")
	steps, _, _ = strings.Cut(steps, "```")
	write(t, filepath.Join(folder, "share/steps.sh"), steps)
	output(t, folder, "unshare", "-m", "-n", "--propagation", "private", "bash", script(t, "boot.sh"), folder)
	text := read(t, folder, "share/facts")
	compare(t, facts(text), map[string]string{
		"prepared": "0", "before": "person", "steps": "0", "after": "provision", "holds": "1", "cause": "BMC unreachable", "secrets": "640",
	})
	if t.Failed() {
		t.Log(text)
	}
}
