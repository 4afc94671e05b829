package inventorycmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
)

func inventoryListCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the nodes and how each is identified",
		Long: `list shows the selected nodes, how each is identified, and whether that is unique
among all nodes of the inventory. It also lists an inventory with errors, and prints
the errors to standard error.

Exit status: 0 done; 2 the inventory has errors.`,
		Example: `  provision inventory list
  provision inventory list --selector role=controlplane -o json`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return inventoryList(a) },
	}
}

// ListedNode is a node in the output of -o json.
type ListedNode struct {
	Cluster     string                `json:"cluster"`
	Node        string                `json:"node"`
	File        string                `json:"file"`
	Install     bool                  `json:"install"`
	IP          string                `json:"ip,omitempty"`
	BMC         string                `json:"bmc,omitempty"`
	Talos       string                `json:"talosVersion,omitempty"`
	Labels      map[string]string     `json:"labels,omitempty"`
	Recognition inventory.Recognition `json:"recognition"`
}

func inventoryList(a *session.App) error {
	asJSON, c, err := a.Reading()
	if err != nil {
		return err
	}
	tree, findings, err := session.ReadInventory(a, c)
	if err != nil {
		return err
	}
	a.PrintFindings(findings)
	nodes, err := listedNodes(a, tree)
	if err != nil {
		return err
	}
	if asJSON {
		err = a.PrintJSON(nodes)
	} else {
		err = session.Table(a.Out, []string{"CLUSTER", "NODE", "INSTALL", "IP", "RECOGNISED BY", "UNIQUE"}, rowsOf(nodes))
	}
	if err == nil && findings.HasErrors() {
		return session.ExitWith(session.ExitUsage, "")
	}
	return err
}

// listedNodes returns the selected nodes, and how each is recognised among all nodes of the inventory.
func listedNodes(a *session.App, tree *inventory.Tree) ([]ListedNode, error) {
	chosen, err := a.Chosen(tree)
	if err != nil {
		return nil, err
	}
	recognitions := make(map[string]inventory.Recognition, len(tree.Nodes))
	for i, r := range tree.Recognitions() {
		recognitions[tree.Nodes[i].File] = r
	}
	nodes := make([]ListedNode, 0, len(chosen))
	for _, n := range chosen {
		nodes = append(nodes, ListedNode{
			Cluster: n.Cluster, Node: n.Name, File: n.File, Install: n.Install, IP: n.IP, BMC: n.BMC.Address,
			Talos: n.TalosVersion, Labels: n.Labels, Recognition: recognitions[n.File],
		})
	}
	return nodes, nil
}

func rowsOf(nodes []ListedNode) [][]string {
	rows := make([][]string, 0, len(nodes))
	for _, n := range nodes {
		install := "no"
		if n.Install {
			install = "yes"
		}
		by, unique := recognised(n)
		rows = append(rows, []string{n.Cluster, n.Node, install, session.OrDash(n.IP), by, unique})
	}
	return rows
}

// recognised returns how a node is recognised, and whether that is unique.
func recognised(n ListedNode) (by, unique string) {
	r := n.Recognition
	switch r.Certainty {
	case inventory.Unique:
		return string(r.Key) + " " + r.Value, "yes"
	case inventory.FromBMC:
		unique = "read from the BMC"
		if len(r.Traits) > 0 { // the inventory has values, but other nodes have the same
			unique += " (" + r.Reason + ")"
		}
		return "BMC " + strings.TrimPrefix(n.BMC, "https://"), unique
	default:
		by = "-"
		if len(r.Traits) > 0 {
			by = string(r.Traits[0].Key) + " " + r.Traits[0].Value // the strongest
		}
		return by, "no: " + r.Reason
	}
}
