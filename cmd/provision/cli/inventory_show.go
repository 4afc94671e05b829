package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/inventory"
)

func inventoryShowCommand(a *app) *cobra.Command {
	var withOrigin bool
	c := &cobra.Command{
		Use:   "show",
		Short: "Show a node's values and where each comes from",
		Long: `show prints the values of a node merged with the defaults of its directories. Each
value has the file and line that it comes from. show also prints the kernel command
line. An inventory contains no passwords.` + exitOfReading,
		Example: `  provision inventory show node-01
  provision inventory show k8s-prod/node-01 -o json --origin`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return a.inventoryShow(withOrigin) },
	}
	c.Flags().BoolVar(&withOrigin, "origin", false, "with -o json: also print where each value comes from")
	return c
}

func (a *app) inventoryShow(withOrigin bool) error {
	asJSON, c, err := a.reading()
	if err != nil {
		return err
	}
	tree, err := a.loadInventory(c)
	if err != nil {
		return err
	}
	n, err := a.onlyNode(tree)
	switch {
	case err != nil:
		return err
	case asJSON && withOrigin:
		return a.printJSON(struct {
			Node    inventory.Node              `json:"node"`
			Origins map[string]inventory.Origin `json:"origins"`
		}{n, n.Origins()})
	case asJSON:
		return a.printJSON(n)
	}
	return a.showNode(n)
}

// onlyNode returns the node that the flags select, and an error if they select several. It looks for a plain name
// with Tree.Node, because the errors of Tree.Node say which clusters have the name.
func (a *app) onlyNode(tree *inventory.Tree) (inventory.Node, error) {
	if a.flags.selector == "" && a.flags.exclude == "" && !strings.ContainsAny(a.flags.nodes, "*?[], ") {
		name := a.flags.nodes
		if a.flags.cluster != "" && !strings.Contains(name, "/") {
			name = a.flags.cluster + "/" + name
		}
		n, err := tree.Node(name)
		if err != nil {
			return n, &statusError{exitUsage, err.Error()}
		}
		return n, nil
	}
	nodes, err := a.chosen(tree)
	if err != nil {
		return inventory.Node{}, err
	}
	if len(nodes) != 1 {
		return inventory.Node{}, usageError("%d nodes are selected: show takes one; `provision inventory list` shows many", len(nodes))
	}
	return nodes[0], nil
}

// showNode prints each value with the file and line that it comes from.
func (a *app) showNode(n inventory.Node) error {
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
		return &statusError{exitUsage, err.Error()}
	}
	if err := table(a.out, []string{"FIELD", "FROM", "VALUE"}, rows); err != nil {
		return err
	}
	if n.SecureBoot {
		args = "(from the signed image)"
	}
	return tell(a.out, "\nkernel command line:\n%s\n", args)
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
