package cli_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// nastyFleet returns a fleet whose BMCs, files and records contain clitest.HostileText.
func nastyFleet(t *testing.T) *fleet.Fleet {
	t.Helper()
	f := startFleet(t, fleet.Config{Nodes: 2, PerChassis: 1, Adjust: func(m *fleet.Machine) { m.Hardware.Model = clitest.HostileText }})
	quoted := fmt.Sprintf("%+q", clitest.HostileText)
	edit(t, f, "nodes/demo/node-01.yaml", "install:", "labels: {note: "+quoted+"}\ninstall:")
	s, err := store.Open(filepath.Join(filepath.Dir(f.ConfigFile()), "state", "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	node := store.Node{Cluster: "demo", Name: "node-02", State: "Failed", Message: clitest.HostileText, Error: clitest.HostileText, Hint: clitest.HostileText, Vendor: clitest.HostileText, Model: clitest.HostileText, Since: time.Now()}
	err = errors.Join(
		s.Record(node, store.Event{Time: time.Now(), Cluster: "demo", Node: "node-02", State: "Failed", Message: clitest.HostileText, Error: clitest.HostileText, Hint: clitest.HostileText}),
		s.SetHold(store.Hold{Cluster: "demo", Node: "node-02", Reason: clitest.HostileText, By: clitest.HostileText, Since: time.Now()}),
		s.RecordUnknown(store.Unknown{Source: "10.0.0.9", Facts: identity.Facts{Serial: clitest.HostileText}, Manufacturer: clitest.HostileText, Product: clitest.HostileText, Asset: clitest.HostileText, Reason: clitest.HostileText}),
		s.Close(),
	)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// invocation has the arguments with which a command shows values of the machines, and whether it must show the hostile text.
type invocation struct {
	args  []string
	shows bool
}

// listInvocations returns them by command. broken is an inventory with errors.
func listInvocations(t *testing.T, f *fleet.Fleet, broken string) map[string]invocation {
	t.Helper()
	return map[string]invocation{
		"":                   {args: []string{"--yes"}, shows: true},
		"plan":               {shows: true},
		"events":             {shows: true},
		"hold":               {shows: true},
		"describe":           {args: []string{"node-02"}, shows: true},
		"release":            {args: []string{"node-02"}},
		"console":            {args: []string{"node-01"}},
		"inventory show":     {args: []string{"--node", "node-01"}, shows: true},
		"inventory validate": {args: []string{"--inventory", broken}, shows: true},
		"inventory discover": {args: []string{"--bmc", bmcList(f)}, shows: true},
		"bmc info":           {shows: true},
		"bmc boot http":      {args: []string{"http://127.0.0.1/x.efi"}},
		"bmc media insert":   {args: []string{"http://127.0.0.1/x.iso"}},
		"serve":              {args: []string{"--inventory", broken}},
		"watch":              {args: []string{"--server", "http://127.0.0.1:1"}},
		"state backup":       {args: []string{filepath.Join(t.TempDir(), "backup")}},
		"state restore":      {args: []string{filepath.Join(t.TempDir(), "none")}},
		"man":                {args: []string{t.TempDir()}},
		"cluster init":       {args: []string{"demo", "--out", filepath.Join(t.TempDir(), "made")}},
		"cluster kubeconfig": {args: []string{"demo", "--out", "-"}},
		"cluster health":     {args: []string{"demo", "--timeout", "1s"}},
	}
}

// Commands show the values of machines, files and commits as plain text only.
func TestNoCommandSendsATerminalWhatOthersSay(t *testing.T) {
	t.Parallel()
	f := nastyFleet(t)
	broken := t.TempDir()
	put(t, f, "nodes/demo/node-03.yaml", "serial: S3\n")
	if r := provision(t, "inventory", "validate", "--config", f.ConfigFile()); r.status != exitDone {
		t.Fatalf("status %d: %s", r.status, r.out)
	}
	writeFile(t, filepath.Join(broken, "n1.yaml"), fmt.Sprintf("%+q: x\nserial: %+q\nip: %+q\n", clitest.HostileText, clitest.HostileText, clitest.HostileText))
	writeFile(t, filepath.Join(broken, "::error file=x::approved.yaml"), "x: 1\n")
	asked := listInvocations(t, f, broken)
	more := [][]string{ // the other forms of their output
		{"status", "--unknown"}, {"plan", "--cluster", "demo", "-o", "markdown"}, {"inventory", "validate", "--inventory", broken, "-o", "github"},
		{"inventory", "validate", "--inventory", broken, "-o", "gitlab"}, {"inventory", "validate", "--inventory", broken, "-o", "sarif"},
		{"hold", "-o", "yaml"}, {"events", "-o", "yaml"}, {"status", "-o", "yaml"},
		{"plan", "--cluster", "demo", "--inventory", broken}, {"status", "--selector", clitest.HostileText}, {"hold", clitest.HostileText, "--cluster", "demo", "--reason", "x"}, {clitest.HostileText}, {"--cluster", "demo", "--node", clitest.HostileText},
	}
	run := func(args []string) result {
		r := provision(t, append([]string{"--config", f.ConfigFile(), "--log-level", "debug"}, args...)...)
		clitest.CheckEscaped(t, r.out, r.err)
		return r
	}
	run([]string{"status"}).says(t, exitDone, `\u001b]0;all is well`) // the commands below end the hold and replace the record
	for _, args := range more {
		run(args)
	}
	asksFirst := provisionAt(t, strings.NewReader("no\n"), true, "bmc", "power", "cycle", "--config", f.ConfigFile(), "--cluster", "demo")
	clitest.CheckEscaped(t, asksFirst.out, asksFirst.err)
	asksFirst.says(t, exitRefused, `\u001b]0;all is well`, "    HELD: ")
	for _, c := range cli.ListCommands() {
		path := c.Path
		args := slices.Concat(strings.Fields(path), asked[path].args)
		if c.SelectsCluster {
			args = append(args, "--cluster", "demo")
		}
		r := run(args)
		if asked[path].shows && !strings.Contains(r.out+r.err, `\u001b]0;all is well`) {
			t.Errorf("%q does not show the text under test: status %d\n%s%s", path, r.status, r.out, r.err)
		}
	}
}

// Programs get the values unchanged.
func TestJSONHasTheValuesAsTheyWereSaid(t *testing.T) {
	t.Parallel()
	f := nastyFleet(t)
	r := provision(t, "status", "--config", f.ConfigFile(), "-o", "json")
	var nodes []store.Node
	if err := json.Unmarshal([]byte(r.out), &nodes); err != nil || len(nodes) != 1 || nodes[0].Model != clitest.HostileText || nodes[0].Error != clitest.HostileText {
		t.Errorf("%v in %s", err, r.out)
	}
	if e := eventOf(t, provision(t, "events", "--config", f.ConfigFile(), "-o", "json").out); e.Message != clitest.HostileText {
		t.Errorf("the event says %q", e.Message)
	}
	var info struct{ Model string }
	if err := json.Unmarshal([]byte(provision(t, "bmc", "info", "--config", f.ConfigFile(), "--cluster", "demo", "--node", "node-01", "-o", "json").out), &info); err != nil || info.Model != clitest.HostileText {
		t.Errorf("the BMC says %q, %v", info.Model, err)
	}
}
