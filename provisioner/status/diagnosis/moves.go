package diagnosis

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
)

// DiagnoseMoves returns the causes of the members that run at another address than their ip.
func DiagnoseMoves(f Facts, moved []api.MovedNode) (all []Diagnosis) {
	e := examine(f)

	if lacking := slices.DeleteFunc(slices.Clone(moved), func(n api.MovedNode) bool { return n.MissingMAC == "" }); len(lacking) > 0 {
		all = append(all, e.describeMissingNICs(lacking))
	}
	if leased := slices.DeleteFunc(slices.Clone(moved), func(n api.MovedNode) bool { return n.MissingMAC != "" }); len(leased) > 0 {
		all = append(all, e.describeNewAddresses(leased))
	}

	return all
}

// describeMoves returns a diagnosis without steps. explain continues the evidence about each node.
func describeMoves(moved []api.MovedNode, explain func(api.MovedNode) string) Diagnosis {
	nodes := make([]Node, 0, len(moved))
	for _, n := range moved {
		nodes = append(nodes, Node{Name: n.Node, Detail: "it responds at " + n.Address + ", and not at " + n.IP + explain(n)})
	}

	return Diagnosis{
		Cause: causes.OtherAddress, Nodes: listNames(nodes),
		Summary:  say(nodes, "runs at another address than its ip", "run at other addresses than their ips"),
		Evidence: quoteNodes(nodes, func(n Node) []string { return []string{n.Detail} }),
	}
}

func (e examination) describeMissingNICs(moved []api.MovedNode) Diagnosis {
	d := describeMoves(moved, func(n api.MovedNode) string {
		return ", because its machine config selects the NIC " + n.MissingMAC + ", and the machine has " + strings.Join(n.MACs, ", ")
	})

	edits := make([]string, 0, len(moved))
	for _, n := range moved {
		edits = append(edits, "replace "+n.MissingMAC+" with the new MAC in "+n.MACFile)
	}

	d.Next = advice.ConfigApply.Of(e.Cluster, d.Nodes...).Run().After(advice.JoinHints(edits...))

	return d
}

func (e examination) describeNewAddresses(moved []api.MovedNode) Diagnosis {
	d := describeMoves(moved, func(api.MovedNode) string { return "" })

	edits := make([]string, 0, len(moved))
	for _, n := range moved {
		edits = append(edits, "write `ip: "+n.Address+"` into "+n.File)
	}

	d.Next = e.checkAgain(advice.JoinHints(edits...))
	d.Instead = []advice.Step{
		advice.Reboot.Of(e.Cluster, d.Nodes...).Run().After("reserve it for the node's MAC on your DHCP server").If("to keep the ip"),
	}

	return d
}
