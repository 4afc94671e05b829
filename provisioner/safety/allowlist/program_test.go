package allowlist

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestAnAllowedProgramIsNoFileOfTheCommit(t *testing.T) {
	t.Parallel()
	shelf := t.TempDir()
	repository := filepath.Join(shelf, "generations", "abc")
	folder := filepath.Join(repository, "nodes")
	put := func(name, text string, mode fs.FileMode) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(folder, "prod", name), []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Join(folder, "prod"), 0o700); err != nil {
		t.Fatal(err)
	}
	put("n1.yaml", "serial: A1", 0o600)
	put("render", "", 0o700)
	put("plain", "", 0o600)
	put("render.py", "", 0o600)
	for command, allowed := range map[string]bool{
		"./render": false, "../absent/render": false, shelf + "/current/render": false, "sh plain": false, "/bin/bash -eu ./plain": false,
		"sh -c ./render": false, "python3.12 -m render /etc/x": false, "make": false, "env A=b sh plain": false, "timeout 5 ./render": false,
		"op run -- ./render": false, "unknown-runtime render.py": false, "tool --plugin=./render": false,
		"/usr/local/bin/render n1": true, "bash -o pipefail /etc/render.sh plain": true, "op inject -i plain": true, "pass show node": true,
		"op read op://infra/patch": true, "env A=b/c pass show x": true, "sudo -u vault pass show bmc/rack-1": true,
	} {
		put("_defaults.yaml", defaults("machineConfig.exec", command), 0o600)
		tree, _, err := inventory.Load(folder)
		if err != nil {
			t.Fatal(err)
		}
		if found := (Allowed{"machineConfig.exec": {command}}).Refusals(Remedy{}, repository, folder, tree.Nodes); found.HasErrors() == allowed {
			t.Errorf("%s: %v", command, found)
		}
		if found := Programs(folder, tree.Nodes); len(found) != 1 || strings.Contains(found[0].Hint, "serve.git") {
			t.Errorf("%s is a program, and yet: %v", command, found)
		}
	}
}
