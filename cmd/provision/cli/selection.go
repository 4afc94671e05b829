package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
)

// refuseIdle returns an error for a selection flag that has no effect on the command, which would work on too
// many nodes. The commands below `provision inventory` only print a note and go on, because they change nothing
// and pipelines give them such flags.
func refuseIdle(c *cobra.Command) error {
	path := pathBelow(c)
	effective := ruleOf(path).selects
	for _, name := range selectionFlags {
		switch {
		case !c.Flags().Changed(name) || slices.Contains(effective, name):
		case strings.HasPrefix(path, "inventory "):
			say(c.ErrOrStderr(), "--%s has no effect on `%s`, which reads the whole inventory\n", name, c.CommandPath())
		default:
			return usageError("`%s` does not take --%s: it would have no effect; omit it", c.CommandPath(), name)
		}
	}
	return nil
}

// sharesInventory reports whether a daemon, if one answers, has the inventory that this command reads.
func sharesInventory(c settings.File) bool { return c.Client.Server == "" && c.Serve.Git.URL == "" }

// narrows reports whether a selection flag is given.
func (a *app) narrows() bool { return a.flags.cluster != "" || a.picks() }

// picks reports whether a selection flag other than --cluster is given.
func (a *app) picks() bool {
	return a.flags.nodes != "" || a.flags.selector != "" || a.flags.exclude != ""
}

// picked returns a function that reports whether a node is selected. With --cluster alone it does not read the
// inventory, because the state may contain nodes that are no longer in it.
func (a *app) picked(c settings.File) (func(cluster, node string) bool, error) {
	if !a.picks() {
		return func(cluster, _ string) bool { return a.flags.cluster == "" || cluster == a.flags.cluster }, nil
	}
	tree, err := a.loadInventory(c)
	if err != nil {
		return nil, err
	}
	chosen, err := a.chosen(tree)
	if err != nil {
		return nil, err
	}
	wanted := make(map[string]bool, len(chosen))
	for _, n := range chosen {
		wanted[n.ID()] = true
	}
	return func(cluster, node string) bool { return wanted[cluster+"/"+node] }, nil
}

// chosen returns the nodes that the selection flags select, in the order of the inventory.
func (a *app) chosen(tree *inventory.Tree) ([]inventory.Node, error) {
	return a.chosenFrom(tree, a.flags.nodes)
}

// chosenFrom is like chosen, but with another hostlist than that of --node. An empty one selects all nodes.
func (a *app) chosenFrom(tree *inventory.Tree, hostlist string) ([]inventory.Node, error) {
	s := inventory.Selection{Cluster: a.flags.cluster, Selector: a.flags.selector}
	if hostlist != "" {
		s.Nodes = []string{hostlist}
	}
	if a.flags.exclude != "" {
		s.Exclude = []string{a.flags.exclude}
	}
	nodes, err := tree.Select(s)
	if err != nil {
		return nil, &statusError{exitUsage, err.Error()}
	}
	return nodes, nil
}
