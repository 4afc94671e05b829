package session

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
)

// argumentKind says what the argument of a command names, in the words of its line of usage. The argument
// is a short way to write --cluster or --node, so a command reads only these flags.
type argumentKind string

// The arguments that a command can take. Those in brackets may be left out.
const (
	noArgument     argumentKind = ""
	ACluster       argumentKind = "[CLUSTER]"
	ANode          argumentKind = "NODE"
	SomeNodes      argumentKind = "NODES"
	AnyNodes       argumentKind = "[NODES]"
	ClusterOrNodes argumentKind = "[CLUSTER|NODES]"
)

// AddArgument lets a command take a name before its own arguments.
func (a *App) AddArgument(c *cobra.Command, r rule) {
	checkOwn, run := c.Args, c.RunE
	// cut tells the name from the command's own arguments. These may be a URI, and no name has a colon.
	cut := func(args []string) (name string, own []string) {
		if len(args) == 0 || checkOwn(c, args[1:]) != nil || checkOwn(c, args) == nil && strings.Contains(args[0], ":") {
			return "", args
		}
		return args[0], args[1:]
	}
	c.Use = c.Name() + " " + string(r.Argument) + strings.TrimPrefix(c.Use, c.Name())
	c.ValidArgsFunction = a.argumentWords(r.Argument)
	c.Args = func(c *cobra.Command, args []string) error {
		_, own := cut(args)
		err := checkOwn(c, own)
		if err != nil && len(args) > 1 {
			return fmt.Errorf("accepts one name or one comma-separated list, received %d arg(s)", len(args))
		}
		return err
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		name, own := cut(args)
		if name != "" {
			if err := a.TakeName(c, r, name); err != nil {
				return err
			}
		}
		if a.Flags.Nodes == "" && (r.Argument == ANode || r.Argument == SomeNodes) {
			return UsageError("name the node: %s", c.UseLine())
		}
		a.ownArgs = own
		return run(c, own)
	}
}

// TakeName sets the flag for which an argument stands.
func (a *App) TakeName(c *cobra.Command, r rule, name string) (err error) {
	flag := "node"
	switch r.Argument {
	case ACluster:
		flag = "cluster"
	case ClusterOrNodes:
		if flag, err = a.flagFor(c.Context(), name); err != nil {
			return err
		}
		if a.growsWithout(r, flag) {
			return UsageError("use `--%s %s`: this command does not ask for confirmation, and the other flags would select more machines if a script omitted the argument", flag, wording.Command(name))
		}
	default:
	}
	if err := c.Flags().Lookup(flag).Value.Set(name); err != nil {
		return UsageError("%q is short for --%s: %v", name, flag, err)
	}
	c.Flags().Lookup(flag).Changed = true
	return nil
}

// growsWithout reports whether the command line would change more machines without its argument, and ask
// nobody. An argument vanishes if it is a variable that a script has neither set nor quoted, whereas a flag
// without its value is an error (I16).
func (a *App) growsWithout(r rule, flag string) bool {
	f := a.Flags
	switch {
	case !r.unasked && !a.unconfirmed():
		return false
	case flag == "node":
		return f.Cluster != "" || f.Selector != ""
	}
	return r.acrossClusters && (f.Nodes != "" || f.Selector != "")
}

// unconfirmed reports whether the command will change machines without a question.
func (a *App) unconfirmed() bool { return a.Flags.Yes && !a.Flags.DryRun }

// flagFor returns "cluster" or "node", by what has this name in the inventory.
func (a *App) flagFor(ctx context.Context, name string) (string, error) {
	known, err := a.KnownNames(ctx)
	if err != nil {
		return "", err
	}
	clusters := known.Clusters()
	_, errNodes := known.Select(inventory.Selection{Nodes: []string{name}})
	switch isCluster := slices.Contains(clusters, name); {
	case isCluster && errNodes == nil:
		return "", UsageError("%s is both a cluster and a node: use --cluster %s or --node %s", name, name, name)
	case isCluster:
		return "cluster", nil
	case errNodes == nil:
		return "node", nil
	}
	if near := inventory.Nearest(name, clusters); near != "" {
		return "", UsageError("no cluster or node is named %s: did you mean %s?", name, near)
	}
	return "", UsageError("%v", errNodes)
}

// NeedCluster finds the cluster if none is named: that of the named nodes, or else the only one. With
// --yes, something must be named, because nobody sees what was chosen (I16).
func (a *App) NeedCluster(ctx context.Context) error {
	f := &a.Flags
	if f.Cluster != "" {
		return nil
	}
	if f.Nodes == "" && a.unconfirmed() {
		return UsageError("name the cluster, because --yes confirms only what you have named: --cluster NAME")
	}
	known, err := a.KnownNames(ctx)
	if err != nil {
		return err
	}
	if f.Nodes != "" {
		if known.Nodes, err = Configured(known.Select(inventory.Selection{Nodes: []string{f.Nodes}})); err != nil {
			return err
		}
	}
	switch clusters := known.Clusters(); len(clusters) {
	case 0:
		return UsageError("name the cluster, because the inventory has none: --cluster NAME")
	case 1:
		f.Cluster = clusters[0]
		return nil
	default:
		return UsageError("name the cluster: --cluster %s", Alternatives(clusters))
	}
}

// BareNodes returns --node without the cluster of CLUSTER/NODE, for a request that has the cluster apart.
func (a *App) BareNodes() string {
	if bare := strings.TrimPrefix(a.Flags.Nodes, a.Flags.Cluster+"/"); bare != "" {
		return bare
	}
	return a.Flags.Nodes // an empty list would select every node
}

// KnownNames returns the inventory with only the cluster and the name of each node. It asks the daemon if
// that has an inventory of its own.
func (a *App) KnownNames(ctx context.Context) (*inventory.Tree, error) {
	c, err := a.LoadConfig()
	if err != nil {
		return nil, err
	}
	known := &inventory.Tree{}
	if a.Rule.Daemons && !SharesInventory(c) {
		remote, err := a.FindDaemon(ctx, &c)
		if err != nil {
			return nil, err
		}
		if remote != nil {
			defer remote.Close()
			fleet, err := remote.Fleet(ctx, "")
			for _, n := range fleet {
				known.Nodes = append(known.Nodes, inventory.Node{Cluster: n.Cluster, Name: n.Node})
			}
			return known, WebStatus(err)
		}
	}
	names, err := inventory.Names(c.Inventory)
	if err != nil {
		return nil, UsageError("look for clusters and nodes in the inventory: %v; name the cluster with --cluster, or the directory with --inventory", err)
	}
	for _, n := range names {
		known.Nodes = append(known.Nodes, inventory.Node{Cluster: n.Cluster, Name: n.Node})
	}
	return known, nil
}
