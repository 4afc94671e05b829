package session

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
)

// RefuseIdle returns an error for a selection flag that has no effect on the command, which would work on too
// many nodes. The commands below `provision inventory` only print a note and go on, because they change nothing
// and pipelines give them such flags.
func RefuseIdle(c *cobra.Command) error {
	path := PathBelow(c)
	effective := RuleOf(path).Selects
	for _, name := range SelectionFlags {
		switch {
		case !c.Flags().Changed(name) || slices.Contains(effective, name):
		case strings.HasPrefix(path, "inventory "):
			Say(c.ErrOrStderr(), "--%s has no effect on `%s`, which reads the whole inventory\n", name, c.CommandPath())
		default:
			return UsageError("`%s` does not take --%s: it would have no effect; omit it", c.CommandPath(), name)
		}
	}
	return nil
}

// SharesInventory reports whether a daemon, if one answers, has the inventory that this command reads.
func SharesInventory(c settings.File) bool { return c.Client.Server == "" && c.Serve.Git.URL == "" }

// Picks reports whether a selection flag other than --cluster is given.
func (a *App) Picks() bool {
	return a.Selection() != api.NodeSelection{}
}

// Selection returns the values of those flags.
func (a *App) Selection() api.NodeSelection {
	return api.NodeSelection{Nodes: a.Flags.Nodes, Selector: a.Flags.Selector, Exclude: a.Flags.Exclude}
}

// Picked returns a function that reports whether a node is selected. With --cluster alone it does not read the
// inventory, because the state may contain nodes that are no longer in it.
func (a *App) Picked(c settings.File) (func(cluster, node string) bool, error) {
	if !a.Picks() {
		return func(cluster, _ string) bool { return a.Flags.Cluster == "" || cluster == a.Flags.Cluster }, nil
	}
	tree, err := a.LoadInventory(c)
	if err != nil {
		return nil, err
	}
	chosen, err := a.Chosen(tree)
	if err != nil {
		return nil, err
	}
	wanted := make(map[string]bool, len(chosen))
	for _, n := range chosen {
		wanted[n.ID()] = true
	}
	return func(cluster, node string) bool { return wanted[cluster+"/"+node] }, nil
}

// Chosen returns the nodes that the selection flags select, in the order of the inventory.
func (a *App) Chosen(tree *inventory.Tree) ([]inventory.Node, error) {
	return a.ChosenFrom(tree, a.Flags.Nodes)
}

// ChosenFrom is like chosen, but with another hostlist than that of --node. An empty one selects all nodes.
func (a *App) ChosenFrom(tree *inventory.Tree, hostlist string) ([]inventory.Node, error) {
	s := inventory.Selection{Cluster: a.Flags.Cluster, Selector: a.Flags.Selector}
	if hostlist != "" {
		s.Nodes = []string{hostlist}
	}
	if a.Flags.Exclude != "" {
		s.Exclude = []string{a.Flags.Exclude}
	}
	nodes, err := tree.Select(s)
	if err != nil {
		return nil, ExitWith(ExitUsage, err.Error())
	}
	return nodes, nil
}
