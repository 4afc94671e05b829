package programs

import (
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

// One different version is enough to compile every package above that module twice, which takes minutes.
func TestTalosctlHasTheVersionsOfTheProduct(t *testing.T) {
	t.Parallel()
	product, shared := versions(t, "../../go.mod"), 0
	for module, version := range versions(t, "../talosctl/go.mod") {
		wanted, found := product[module]
		if !found {
			continue
		}
		shared++
		if version != wanted {
			t.Errorf("%s is %s in e2e/talosctl/go.mod and %s in go.mod: give both the higher version with `go get`", module, version, wanted)
		}
	}
	if shared == 0 {
		t.Error("the two go.mod files have no module in common")
	}
}

// versions returns the version of each module that a go.mod requires, followed by its replacement.
func versions(t *testing.T, file string) map[string]string {
	t.Helper()
	needs.NoCache()
	type module struct{ Path, Version string }
	var parsed struct {
		Require []module
		Replace []struct{ Old, New module }
	}
	output, err := exec.CommandContext(t.Context(), "go", "mod", "edit", "-json", file).Output()
	if err == nil {
		err = json.Unmarshal(output, &parsed)
	}
	if err != nil {
		t.Fatalf("read %s: %v", file, err)
	}
	found := map[string]string{}
	for _, required := range parsed.Require {
		found[required.Path] = required.Version
	}
	for _, replaced := range parsed.Replace {
		if _, required := found[replaced.Old.Path]; required {
			found[replaced.Old.Path] += " => " + replaced.New.Path + " " + replaced.New.Version
		}
	}
	return found
}
