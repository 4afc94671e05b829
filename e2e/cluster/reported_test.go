package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// The patches in testdata/reported are adapted from the public sources that they name. A file is called NUMBER-LABEL-ROLE-NAME.
// Its label, good or broken, is model-labelled.
func TestI21ReportedMistakesAreStoppedAndGoodChangesConfirmed(t *testing.T) {
	slow(t)
	t.Parallel()

	files, _ := filepath.Glob("testdata/reported/*.yaml")
	if len(files) == 0 {
		t.Fatal("testdata/reported has no patches")
	}

	steps := make([]step, 0, len(files)+1)
	for _, file := range files {
		steps = append(steps, applyReported(t, file))
	}

	runWithTraffic(t, append(steps, coldStart)...)
}

func applyReported(t *testing.T, file string) step {
	t.Helper()

	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	name := filepath.Base(file)
	fields := strings.Split(name, "-")
	isGood := fields[1] == "good"
	patch := "configs/prod/" + fields[2] + "/7" + name

	return func(t *testing.T, l *taloslab.Lab, _ *taloslab.Cluster) {
		t.Helper()
		l.WriteFile(patch, string(content))

		isConfirmed := strings.HasSuffix(shell(l, applyConfigs+" --yes 2>&1; echo status $?"), "status 0")
		if isConfirmed != isGood {
			t.Errorf("%s: confirmed is %t", name, isConfirmed)
		}

		if !isGood {
			revert(l, patch)
		}
	}
}
