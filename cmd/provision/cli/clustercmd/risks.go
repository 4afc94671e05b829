package clustercmd

import (
	"io"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

// risksOf returns the machines that may be in use, what is destroyed, the warnings, and the bootstrap with its steps.
func risksOf(p api.Plan) []session.Risk {
	all := append([]session.Risk{
		{Heading: "These machines are powered on, Talos does not respond, and they MAY BE IN USE", Lines: maybeInUse(p)},
		{Heading: "These machines have NO BMC, so they must be POWERED ON MANUALLY", Lines: byHand(p)},
		{Heading: "These machines have NO BMC, and a POWER DRIVER switches them", Lines: byDriver(p)},
		{Heading: "This will be LOST", Lines: byNodes(p, func(n api.PlanNode) []string { return n.Destroys })},
		{Heading: "Warnings", Lines: byNodes(p, func(n api.PlanNode) []string { return n.Warnings })},
		{Heading: "An EMPTY etcd will be BOOTSTRAPPED", Lines: etcdLines(p)},
	}, stepRisks(p)...)
	return slices.DeleteFunc(all, func(r session.Risk) bool { return len(r.Lines) == 0 })
}

func etcdLines(p api.Plan) []string {
	if p.Etcd == nil {
		return nil
	}
	return []string{p.Etcd.Reason}
}

func maybeInUse(p api.Plan) []string {
	var names []string
	order := "All of them are power cycled at once (--all-at-once)."
	for _, n := range p.Nodes {
		if n.MayBeInUse {
			names = append(names, n.Node)
		}
		if n.First {
			order = n.Node + " is power cycled first. The others follow once it is in maintenance."
		}
	}
	if len(names) == 0 {
		return nil
	}
	lines := []string{session.FoldNames(names)}
	if p.NewState {
		lines = append(lines, "The state is new, so it cannot tell whether they are installed.")
	}
	if len(names) > 1 {
		lines = append(lines, order)
	}
	return lines
}

// byDriver returns what the run does with the outlets of the machines that are to boot from the network.
func byDriver(p api.Plan) []string {
	return byNodes(p, func(n api.PlanNode) []string {
		switch {
		case n.Outlet == nil || n.Action != api.ActionInstall:
			return nil
		case n.Outlet.Cuts:
			return []string{"power is CUT and restored, because the outlet is proven; it is unknown whether the machine is in use"}
		}
		return []string{"powered on; an unproven outlet that is already on is not cut, and the job then waits for you"}
	})
}

// byHand returns what to know about the machines without a BMC that are to boot from the network.
func byHand(p api.Plan) []string {
	var names []string
	for _, n := range p.Nodes {
		if n.Manual && n.Outlet == nil && n.Action == api.ActionInstall {
			names = append(names, n.Node)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{
		session.FoldNames(names),
		"It is unknown whether they are in use. Each is installed when it next boots from the network during the job.",
		"If one has a BMC, set its bmc.address.",
	}
}

// byNodes returns each text once, with the nodes that have it.
func byNodes(p api.Plan, texts func(api.PlanNode) []string) (lines []string) {
	type entry struct{ node, text string }
	var entries []entry
	for _, n := range p.Nodes {
		for _, text := range texts(n) {
			entries = append(entries, entry{n.Node, text})
		}
	}
	for _, g := range session.Grouped(entries, func(e entry) string { return e.text }, func(e entry) string { return e.node }) {
		lines = append(lines, session.FoldNames(g.Names)+": "+g.Key)
	}
	return lines
}

func printRisks(w io.Writer, p api.Plan) {
	for _, r := range risksOf(p) {
		session.Say(w, "\n%s:\n", r.Heading)
		for _, line := range r.Lines {
			session.Say(w, "  %s\n", line)
		}
	}
}
