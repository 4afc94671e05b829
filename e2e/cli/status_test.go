package cli_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestStatusTakesASelection(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 3})
	if r, _ := installDemo(t, f); r.status != exitDone {
		t.Fatalf("status %d: %s", r.status, r.err)
	}
	for args, want := range map[string][]string{
		"":                    {"node-01", "node-02", "node-03"},
		"--node=node-[01-02]": {"node-01", "node-02"},
		"--exclude=node-02":   {"node-01", "node-03"},
		"--node=node-*":       {"node-01", "node-02", "node-03"},
	} {
		var extra []string
		if args != "" {
			extra = []string{args}
		}
		if got := slices.Sorted(maps.Keys(status(t, f, extra...))); !slices.Equal(got, want) {
			t.Errorf("status %s shows %v, want %v", args, got, want)
		}
	}
	if r := provision(t, "status", "--config", f.ConfigFile(), "--node", "nobody"); r.status != exitUsage {
		t.Errorf("an unknown node: status %d, want %d", r.status, exitUsage)
	}
}

// A user who knows kubectl finds its output formats here.
func TestStatusHasTheFormsThatKubectlHas(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	if r, _ := installDemo(t, f); r.status != exitDone {
		t.Fatalf("status %d: %s", r.status, r.err)
	}
	shown := func(args ...string) string {
		t.Helper()
		r := provision(t, append([]string{"status", "--config", f.ConfigFile()}, args...)...)
		r.says(t, exitDone)
		return r.out
	}
	if got, want := shown("-o", "name"), "demo/node-01\ndemo/node-02\n"; got != want {
		t.Errorf("names: %q, want %q", got, want)
	}
	heading := func(text string) []string { return strings.Fields(strings.SplitN(text, "\n", 2)[0]) }
	if got := heading(shown()); !slices.Equal(got, strings.Fields("NODE ROLE ADDRESS HEALTH TALOS KUBERNETES SYNC MESSAGE")) {
		t.Errorf("the heading is %q", got)
	}
	// Scripts pick fields with awk. SINCE is two of them.
	var nodes []store.Node
	if err := json.Unmarshal([]byte(shown("-o", "json")), &nodes); err != nil {
		t.Fatal(err)
	}
	n := nodes[0]
	for output, fields := range map[string]map[int]string{
		"":     {1: "demo", 2: "node-01", 3: n.State, 4: n.Since.Local().Format(time.DateOnly), 7: "1", 8: n.Address},
		"wide": {1: "demo", 2: "node-01", 3: n.State, 4: n.Since.Local().Format(time.DateOnly), 8: "1", 9: n.Address, 10: "v1.13.9"},
	} {
		args := []string{"--no-headers"}
		if output != "" {
			args = append(args, "-o", output)
		}
		got := heading(shown(args...))
		for i, want := range fields {
			if got[i-1] != want {
				t.Errorf("%q: $%d of %q is not %q", args, i, got, want)
			}
		}
	}
	wide := shown("-o", "wide")
	for _, want := range []string{"BOARD SERIAL", f.Machines()[1].Hardware.BoardSerial, "v1.13.9"} {
		if !strings.Contains(wide, want) {
			t.Errorf("wide output lacks %q:\n%s", want, wide)
		}
	}
	var fromYAML, fromJSON any
	if err := yaml.Unmarshal([]byte(shown("-o", "yaml")), &fromYAML); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(shown("-o", "json")), &fromJSON); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(fromJSON, fromYAML); diff != "" {
		t.Errorf("YAML says something else than JSON (-json +yaml):\n%s", diff)
	}
	provision(t, "status", "--config", f.ConfigFile(), "--watch", "-o", "json").says(t, exitUsage, "events --follow")
}
