package inventorycmd

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
)

func inventoryShowCommand(a *session.App) *cobra.Command {
	var withOrigin bool
	c := &cobra.Command{
		Use:   "show",
		Short: "Show a node's values and where each comes from",
		Long: `show prints the values of a node merged with the defaults of its directories. Each
value has the file and line that it comes from. show also prints the kernel command
line. An inventory contains no passwords.` + session.ExitOfReading,
		Example: `  provision inventory show node-01
  provision inventory show k8s-prod/node-01 -o json --origin`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return inventoryShow(a, withOrigin) },
	}
	c.Flags().BoolVar(&withOrigin, "origin", false, "with -o json: also print where each value comes from")
	return c
}

func inventoryShow(a *session.App, withOrigin bool) error {
	asJSON, c, err := a.Reading()
	if err != nil {
		return err
	}
	tree, err := a.LoadInventory(c)
	if err != nil {
		return err
	}
	n, err := onlyNode(a, tree)
	switch {
	case err != nil:
		return err
	case asJSON && withOrigin:
		return a.PrintJSON(struct {
			Node    inventory.Node              `json:"node"`
			Origins map[string]inventory.Origin `json:"origins"`
		}{n, n.Origins()})
	case asJSON:
		return a.PrintJSON(n)
	}
	return showNode(a, n)
}

// onlyNode returns the node that the flags select, and an error if they select several. It looks for a plain name
// with Tree.Node, because the errors of Tree.Node say which clusters have the name.
func onlyNode(a *session.App, tree *inventory.Tree) (inventory.Node, error) {
	if a.Flags.Selector == "" && a.Flags.Exclude == "" && !strings.ContainsAny(a.Flags.Nodes, "*?[], ") {
		name := a.Flags.Nodes
		if a.Flags.Cluster != "" && !strings.Contains(name, "/") {
			name = a.Flags.Cluster + "/" + name
		}
		n, err := tree.Node(name)
		if err != nil {
			return n, session.ExitWith(session.ExitUsage, err.Error())
		}
		return n, nil
	}
	nodes, err := a.Chosen(tree)
	if err != nil {
		return inventory.Node{}, err
	}
	if len(nodes) != 1 {
		return inventory.Node{}, session.UsageError("%d nodes are selected: show takes one; `provision inventory list` shows many", len(nodes))
	}
	return nodes[0], nil
}

// showNode prints each value with the file and line that it comes from.
func showNode(a *session.App, n inventory.Node) error {
	values, err := flatten(n)
	if err != nil {
		return err
	}
	rows := make([][]string, 0, len(values))
	for _, field := range slices.Sorted(maps.Keys(values)) {
		rows = append(rows, []string{field, n.Origin(field).String(), values[field]})
	}
	args, err := n.BootCommandLine()
	if err != nil {
		return session.ExitWith(session.ExitUsage, err.Error())
	}
	if err := session.Table(a.Out, []string{"FIELD", "FROM", "VALUE"}, rows); err != nil {
		return err
	}
	if n.SecureBoot {
		args = "(from the signed image)"
	}
	return session.Tell(a.Out, "\nkernel command line:\n%s\n", args)
}

// flatten returns the values of a node by the names that they have in JSON. Nested names are joined by a dot.
func flatten(n inventory.Node) (map[string]string, error) {
	raw, err := json.Marshal(n)
	if err != nil {
		return nil, err
	}
	var tree map[string]any
	if err := json.Unmarshal(raw, &tree); err != nil {
		return nil, err
	}
	delete(tree, "file") // the name and the cluster say the same
	values := map[string]string{}
	for field, value := range tree {
		nested, ok := value.(map[string]any)
		if field == "schematic" || field == "bootstrap" { // it is shown as one value
			text, err := json.Marshal(value)
			if err != nil {
				return nil, err
			}
			values[field] = string(text)
			continue
		}
		if !ok {
			values[field] = valueText(value)
			continue
		}
		for key, value := range nested {
			values[field+"."+key] = valueText(value)
			if text, err := json.Marshal(value); err == nil && field == "data" { // it has types and levels
				values[field+"."+key] = string(text)
			}
		}
	}
	delete(values, "power.parameters") // each has its own origin
	for name, value := range n.Power.Parameters {
		values["power.parameters."+name] = value
	}
	return values, nil
}

func valueText(value any) string {
	if list, ok := value.([]any); ok {
		parts := make([]string, len(list))
		for i, item := range list {
			parts[i] = fmt.Sprint(item)
		}
		return strings.Join(parts, ", ")
	}
	return fmt.Sprint(value)
}
