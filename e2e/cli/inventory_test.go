package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

// The flags that select nodes also work for commands that touch machines.
func TestPlanTakesTheSelectedNodes(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 3})
	first, second := f.Machines()[0], f.Machines()[1]
	edit(t, f, "nodes/_defaults.yaml", "install: false\n", "install: false\nlabels: {role: worker}\n")
	edit(t, f, "nodes/demo/"+second.Name+".yaml", "install: true\n", "install: true\nlabels: {role: control}\n")
	for args, want := range map[string]string{
		"--exclude " + first.Name:                                         "2 to install",
		"--selector role=worker":                                          "2 to install",
		"--selector role=worker --exclude " + first.Name:                  "1 to install",
		"-l role=control --node " + first.Name + "," + second.Name:        "1 to install",
		"-l role=control --node " + first.Name:                            "match role=control",
		"-l role=worker --reinstall " + second.Name:                       "match role=worker",
		"--exclude " + second.Name + " --reinstall demo/" + second.Name:   "every selected node is excluded",
		"--exclude demo/" + second.Name + "x":                             "exclude: no node is called demo/",
		"--selector role!=worker --selector role=control --exclude node*": "is excluded",
	} {
		r := provision(t, append([]string{"plan", "--config", f.ConfigFile(), "--cluster", "demo"}, strings.Fields(args)...)...)
		if !strings.Contains(r.out+r.err, want) {
			t.Errorf("plan %s: status %d, output lacks %q:\n%s%s", args, r.status, want, r.out, r.err)
		}
	}
	untouched(t, f.Machines()...)
}
