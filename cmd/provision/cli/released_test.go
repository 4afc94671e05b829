package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// These tests check that released features keep working. testdata/released has the commands with
// their flags, the keys of provision.yaml, the routes of the API, and a state of each schema with its
// inventory and a backup.

func releasedLines(t *testing.T, name string) []string {
	t.Helper()
	text, err := os.ReadFile(releasedSamples + name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

func TestReleasedCommandsAndFlagsAreThere(t *testing.T) {
	t.Parallel()
	root := testRoot()
	for _, line := range releasedLines(t, "flags.txt") {
		words := strings.Fields(line)
		command, flag := words[:len(words)-1], words[len(words)-1]
		c, rest, err := root.Find(command)
		if err != nil || len(rest) > 0 {
			t.Errorf("there is no command %q", command)
			continue
		}
		c.InitDefaultHelpFlag()
		c.InitDefaultVersionFlag()
		// The help may hide the flag.
		if name, long := strings.CutPrefix(flag, "--"); long && c.Flags().Lookup(name) == nil || !long && c.Flags().ShorthandLookup(flag[1:]) == nil {
			t.Errorf("%s has no flag %s", c.CommandPath(), flag)
		}
	}
}

func TestReleasedKeysAndRoutesAreThere(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range releasedLines(t, "keys.txt") {
		if !bytes.Contains(page, []byte("`"+key+"`")) {
			t.Errorf("provision.yaml has no key %s", key)
		}
	}
	raw, err := web.OpenAPI()
	if err != nil {
		t.Fatal(err)
	}
	var api struct {
		Paths map[string]map[string]json.RawMessage `json:"paths"`
	}
	if err := json.Unmarshal(raw, &api); err != nil {
		t.Fatal(err)
	}
	for _, route := range releasedLines(t, "routes.txt") {
		method, path, _ := strings.Cut(route, " ")
		if api.Paths[path][strings.ToLower(method)] == nil {
			t.Errorf("the API has no %s", route)
		}
	}
}

const releasedSamples = "testdata/released/"

func TestAReleasedStateOpensWhole(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	clitest.UnpackArchive(t, releasedSamples+"state-schema-3.tar.gz", dir)
	clitest.UnpackArchive(t, releasedSamples+"nodes.tar.gz", dir)
	backup, err := io.ReadAll(clitest.OpenGzip(t, releasedSamples+"schema-3.backup.gz"))
	if err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, filepath.Join(dir, "schema-3.backup"), string(backup))
	clitest.WriteFile(t, filepath.Join(dir, "provision.yaml"), "admin: {listen: none}\ninventory: nodes\n")
	on := func(state string, args ...string) result {
		t.Helper()
		return provision(t, append(args, "--config", filepath.Join(dir, "provision.yaml"), "--state", filepath.Join(dir, state))...)
	}
	whole := func(t *testing.T, state string) {
		t.Helper()
		if r := on(state, "state", "check"); r.status != session.ExitDone {
			t.Errorf("state check: status %d\n%s%s", r.status, r.out, r.err)
		}
		if r := on(state, "status", "-o", "json"); strings.Count(r.out, `"Ready"`) < 6 {
			t.Errorf("not all six nodes are Ready\n%s%s", r.out, r.err)
		}
		if r := on(state, "hold"); !strings.Contains(r.out, "node-02") {
			t.Errorf("the hold on node-02 is gone\n%s%s", r.out, r.err)
		}
		if r := on(state, "events", "-o", "json"); strings.Count(r.out, "\n") < 60 {
			t.Errorf("%d events are left", strings.Count(r.out, "\n"))
		}
	}
	whole(t, "state") // the old state can be read as it is
	if r := on("again", "state", "restore", filepath.Join(dir, "schema-3.backup")); r.status != session.ExitDone {
		t.Fatalf("restore: status %d\n%s", r.status, r.err)
	}
	whole(t, "again")
	protected(t, filepath.Join(dir, "state/state.db"), filepath.Join(dir, "nodes"))
	whole(t, "state")
	if _, err := os.Stat(filepath.Join(dir, "state/state.db.schema-3")); err != nil {
		t.Errorf("no copy of the old state was kept: %v", err)
	}
}

// protected opens a state for writing, which migrates it. It then checks that the machines are
// recognised under other names (I11).
func protected(t *testing.T, state, nodes string) {
	t.Helper()
	tree, _, err := inventory.Load(nodes)
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(state)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	known, err := machines.Load(s)
	if err != nil {
		t.Fatal(err)
	}
	records, err := s.Nodes("")
	if err != nil || len(records) < 6 {
		t.Fatalf("%d nodes, %v", len(records), err)
	}
	held := 0
	for _, n := range tree.Nodes {
		i := slices.IndexFunc(records, func(r store.Node) bool { return r.Cluster == n.Cluster && r.Name == n.Name })
		before := n.ID()
		n.Cluster, n.Name = "elsewhere", "x-"+n.Name
		m := known.Find(n, records[i].Facts)
		if m.Was() != before || m.Installed() == "" || m.PoweredOn().IsZero() {
			t.Errorf("%s as %s: was %q, installed by %q, powered on %v", before, n.ID(), m.Was(), m.Installed(), m.PoweredOn())
		}
		if m.Hold != nil {
			held++
		}
	}
	if held != 1 {
		t.Errorf("%d machines are held, want one", held)
	}
	if m := known.Find(inventory.Node{Cluster: "a", Name: "new"}, identity.Facts{Serial: "NEW-1"}); !m.New || m.Hold != nil {
		t.Errorf("an unknown machine is %+v", m)
	}
}
