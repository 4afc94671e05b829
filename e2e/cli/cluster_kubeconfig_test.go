package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestMergeWritesToTheKubeconfigOfKubectl(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("KUBECONFIG", "")
	s := newClusterSite(t)
	s.init(t, "--install-disk", "/dev/vda")
	s.start(t, nil)
	s.until(t, func(r result) bool { return r.status == exitDone }, "cluster", "kubeconfig", "prod", "--out", "-")
	t.Chdir(home)
	writeFile(t, "mine", "clusters: [{name: mine}]\n")
	if err := os.Symlink("mine", "link"); err != nil {
		t.Fatal(err)
	}
	for variable, file := range map[string]string{"": filepath.Join(home, ".kube/config"), ":new:absent": "new", "absent:link": "mine"} {
		t.Setenv("KUBECONFIG", variable)
		s.run(t, "cluster", "kubeconfig", "prod", "--merge").says(t, exitDone)
		if !strings.Contains(textOf(t, file), "current-context:") {
			t.Errorf("KUBECONFIG=%s: %s did not get the cluster", variable, file)
		}
	}
	if !strings.Contains(textOf(t, "link"), "name: mine") || clitest.Exists("absent") || clitest.Exists("prod.kubeconfig") {
		t.Error("an entry was lost, or another file was written")
	}
	t.Setenv("KUBECONFIG", home)
	s.run(t, "cluster", "kubeconfig", "prod", "--merge").says(t, exitUsage, home, "--out")
}
