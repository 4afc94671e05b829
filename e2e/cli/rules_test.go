package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/e2e/fleet"
)

// An argument vanishes if it is a variable that is neither set nor quoted. So a command that asks nobody must
// refuse a line without a name, and a line that would select more without its argument.
func TestI16AnArgumentThatVanishesSelectsNoMachine(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	refused := func(args ...string) {
		t.Helper()
		if r := provisionAt(t, strings.NewReader("yes\n"), true, append(args, "--config", f.ConfigFile())...); r.status != exitUsage || r.out != "" {
			t.Errorf("%v: status %d\n%s%s", args, r.status, r.out, r.err)
		}
	}
	for _, c := range cli.ListCommands() {
		if c.IsGroup || c.Flags().Lookup("yes") == nil {
			continue
		}
		path := c.Path
		line := func(words string) []string {
			if strings.Contains(c.Use, "URI") {
				words += " http://127.0.0.1/x"
			}
			return strings.Fields(path + " " + words)
		}
		refused(line("-y")...)
		refused(line("-y --exclude node-01")...)
		refused(line("-y demo/")...)
		refused(line("-y --cluster demo --node demo/")...)
		if c.TakesClusterOrNodes {
			refused(line("-y --cluster demo node-01")...)
		}
		if strings.HasPrefix(path, "bmc ") {
			refused(line("")...)
			refused(line("-y demo --node node-01")...)
		}
	}
	for _, line := range []string{"", "-y", "--node node-01 -y", "demo", "remove --cluster demo -y", "release --cluster demo", "hold --reason x", "bmc boot pxe node-01 --cluster demo"} {
		refused(strings.Fields(line)...)
	}
	untouched(t, f.Machines()...)
}

func TestTheOnlyClusterIsInstalledAndShownWithoutItsName(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	command := func(line string) result {
		t.Helper()
		r := provisionAt(t, strings.NewReader("yes\n"), true, append(strings.Fields(line), "--config", f.ConfigFile())...)
		r.says(t, exitDone)
		return r
	}
	command("install node-02 -y")
	if diff := cmp.Diff([]int{0, 1}, powerOns(f)); diff != "" {
		t.Errorf("power-ons (-want +got):\n%s", diff)
	}
	command("install").says(t, exitDone, "Type yes", "provision cluster init --cluster demo")
	command("hold demo/node-01 --reason fans")
	command("release -n node-01")
	command("bmc boot http node-01 http://127.0.0.1/x")

	for _, line := range []string{"plan", "history", "describe node-01", "bmc power status", "inventory validate", "inventory schema", "assets list", "state check", "version"} {
		var fromJSON, fromYAML any
		asYAML := command(line + " -o yaml").out
		if json.Unmarshal([]byte(command(line+" -o json").out), &fromJSON) != nil || yaml.Unmarshal([]byte(asYAML), &fromYAML) != nil || json.Valid([]byte(asYAML)) {
			t.Errorf("%s does not print JSON and YAML:\n%s", line, asYAML)
		}
		if diff := cmp.Diff(fromJSON, fromYAML); diff != "" {
			t.Errorf("%s (-json +yaml):\n%s", line, diff)
		}
	}
	events, documents := eventsOf(t, command("events -o json").out), strings.Split(command("events -o yaml").out, "---\n")[1:]
	if len(documents) != len(events) || !strings.Contains(documents[0], "node: "+events[0].Node+"\n") {
		t.Errorf("%d events are these documents:\n%s", len(events), documents)
	}
}
