package cli

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

// leaves returns the commands that do something.
func leaves(root *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(documented(root), session.IsGroup)
}

func TestEveryNeedBelongsToARule(t *testing.T) {
	t.Parallel()

	for need, paths := range session.CommandsByNeed {
		for _, path := range paths {
			if _, found := session.Rules[path]; !found || session.RuleOf(path).Needs != need {
				t.Errorf("%q has no rule of its own, or two needs", path)
			}
		}
	}
}

func TestEveryCommandHasARuleAndOneTopic(t *testing.T) {
	t.Parallel()
	root, help := testRoot(), provision(t, "--help").out
	for _, c := range documented(root)[1:] {
		if c.Parent() != root {
			continue
		}
		if _, found := session.Rules[c.Name()]; !found {
			t.Errorf("%s has no line in rules", c.CommandPath())
		}
		if n := strings.Count(help, " "+c.Short+"\n"); n != 1 {
			t.Errorf("the help lists %s %d times: name it in one of the topics", c.CommandPath(), n)
		}
	}
}

func TestTheHelpShowsOnlyTheSharedFlagsThatWork(t *testing.T) {
	t.Parallel()
	listed := func(path string) (names []string) {
		help := provision(t, append(strings.Fields(path), "--help")...).out
		for _, found := range regexp.MustCompile(`(?m)^ +(?:-\w, )?--([\w-]+)`).FindAllStringSubmatch(help, -1) {
			names = append(names, found[1])
		}
		return names
	}
	for _, c := range leaves(testRoot()) {
		names := listed(session.PathBelow(c))
		for _, flag := range session.SelectionFlags {
			c.Flags().Lookup(flag).Changed = true
			if err := session.RefuseIdle(c); slices.Contains(names, flag) && err != nil {
				t.Errorf("the help of %s lists --%s: %v", c.CommandPath(), flag, err)
			}
			c.Flags().Lookup(flag).Changed = false
		}
		for name, short := range map[string]string{"yes": "y", "node": "n", "follow": "f", "output": "o"} {
			if f := c.Flags().Lookup(name); f != nil && f.Shorthand != short {
				t.Errorf("%s has no -%s for --%s", c.CommandPath(), short, name)
			}
		}
	}
	for path, want := range map[string][]string{
		"version":     {"help", "output"},
		"state check": {"config", "help", "log-level", "output", "state"},
	} {
		if diff := cmp.Diff(want, listed(path)); diff != "" {
			t.Errorf("the flags of %s (-want +got):\n%s", path, diff)
		}
	}
	if slices.Contains(listed(""), "yes") {
		t.Error("the help of provision lists --yes, which belongs to install")
	}
}

// selectionOf returns the cluster and the nodes that a command line gives to its command.
func selectionOf(t *testing.T, inventory string, args ...string) (cluster, nodes string) {
	t.Helper()
	a := &session.App{}
	root := rootCommand(a)
	c, _, err := root.Find(args)
	if err != nil {
		t.Fatal(err)
	}
	c.RunE, c.Args = func(*cobra.Command, []string) error { return nil }, cobra.NoArgs
	a.AddArgument(c, session.RuleOf(session.PathBelow(c)))
	root.SetArgs(append(args, "--inventory", inventory))
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Errorf("%v: %v", args, err)
	}
	return c.Flags().Lookup("cluster").Value.String(), a.Flags.Nodes
}

func TestEveryCommandTakesItsClusterAndNodesAsFlagOrArgument(t *testing.T) {
	t.Parallel()
	dir := completionInventory(t)
	for _, c := range leaves(testRoot()) {
		path, r := strings.Fields(session.PathBelow(c)), session.RuleOf(session.PathBelow(c))
		if len(r.Selects) == 0 || session.PathBelow(c) == "inventory import" { // its argument is a file
			continue
		}
		var ways [][]string
		wantCluster, wantNodes := "", ""
		check := func() {
			for _, way := range ways {
				if cluster, nodes := selectionOf(t, dir, slices.Concat(path, way)...); cluster != wantCluster || nodes != wantNodes {
					t.Errorf("%v %v selects cluster %q and nodes %q", path, way, cluster, nodes)
				}
			}
		}
		if r.Argument == session.ACluster || r.Argument == session.ClusterOrNodes {
			ways, wantCluster, wantNodes = [][]string{{"k8s-prod"}, {"--cluster", "k8s-prod"}}, "k8s-prod", ""
			check()
		}
		if r.Argument != session.ACluster {
			ways, wantCluster, wantNodes = [][]string{{"db-01"}, {"--node", "db-01"}, {"-n", "db-01"}}, "", "db-01"
			check()
		}
	}
}

func TestTheClusterFollowsFromTheNodesOrIsTheOnlyOne(t *testing.T) {
	t.Parallel()
	several, one := completionInventory(t), "../../../docs/examples/nodes"
	for _, tt := range []struct {
		given session.Flags
		want  string // "" for an error
	}{
		{session.Flags{Inventory: one}, "k8s-prod"},
		{session.Flags{Inventory: one, Yes: true}, ""},
		{session.Flags{Inventory: one, Yes: true, Selector: "role=controlplane"}, ""},
		{session.Flags{Inventory: one, Yes: true, DryRun: true}, "k8s-prod"},
		{session.Flags{Inventory: one, Yes: true, Nodes: "node-01"}, "k8s-prod"},
		{session.Flags{Inventory: several}, ""},
		{session.Flags{Inventory: several, Nodes: "node-01"}, ""},
		{session.Flags{Inventory: several, Nodes: "db-01,node-09"}, ""},
		{session.Flags{Inventory: several, Nodes: "k8s-dev/node-01"}, "k8s-dev"},
		{session.Flags{Inventory: several, Nodes: "node-09"}, "k8s-edge"},
		{session.Flags{Inventory: t.TempDir()}, ""},
	} {
		a := &session.App{Flags: tt.given}
		if err := a.NeedCluster(t.Context()); a.Flags.Cluster != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%+v: cluster %q, error %v; want %q", tt.given, a.Flags.Cluster, err, tt.want)
		}
	}
}

func TestANameOfAClusterAndANodeNeedsItsFlag(t *testing.T) {
	t.Parallel()
	dir := completionInventory(t)
	clitest.WriteFile(t, filepath.Join(dir, "k8s-prod/k8s-dev.yaml"), "serial: S9\n")
	provision(t, "bmc", "power", "off", "k8s-dev", "--inventory", dir).says(t, session.ExitUsage, "--cluster k8s-dev or --node k8s-dev")
}

func TestEveryCommandHasTheSharedFormatsAndRefusesOthers(t *testing.T) {
	t.Parallel()
	for _, c := range leaves(testRoot()) {
		for format, known := range map[string]bool{"table": true, "json": true, "yaml": true, "xml": false} {
			a := &session.App{Rule: session.RuleOf(session.PathBelow(c)), Flags: session.Flags{Output: format}}
			if err := a.CheckOutput(); (err == nil) != known {
				t.Errorf("%s -o %s: %v", c.CommandPath(), format, err)
			}
		}
	}
}
