package clustercmd

import (
	"io"
	"slices"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// outcome says how a run ended, for a person.
type outcome struct {
	install.Summary
	flags session.Flags // of the run
	took  time.Duration
	// failed means that something else than a node has failed.
	failed bool
}

// print prints first the nodes that need attention, and then the numbers, so that these are the last
// lines on the screen.
func (o outcome) print(w io.Writer) {
	printSkipped(w, o.Skipped)
	printUnfinished(w, o.Unfinished)
	printWarnings(w, slices.Concat(o.Done, o.Failed, o.Unfinished))
	for _, nodes := range [][]store.Node{o.Failed, o.Held} {
		for _, g := range session.Grouped(nodes, endingsOf(nodes), func(n store.Node) string { return n.Name }) {
			session.PrintEnding(w, g)
		}
	}
	session.Say(w, "\n%d done, %d failed, %d held, %d skipped", len(o.Done), len(o.Failed), len(o.Held), len(o.Skipped))
	if n := len(o.Unfinished); n > 0 {
		session.Say(w, ", %d not finished", n)
	}
	session.Say(w, "\nIt took %s. %s\n", wording.Span(o.took), o.next())
}

// next returns a sentence with the command that is useful now.
func (o outcome) next() string {
	switch {
	case len(o.Unfinished) > 0 && o.flags.Reinstall != "": // a proposed command has no permissions, and would wipe nothing
		return "The reinstallation is unfinished."
	case len(o.Unfinished) > 0:
		return "To resume: " + o.flags.Propose("install")
	case slices.ContainsFunc(o.Failed, mayNeedWipe) && o.flags.Reinstall == "":
		return "Follow the advice above, and then finish the other nodes with: " + o.flags.Propose("install")
	case (len(o.Failed) > 0 || o.failed) && o.flags.Reinstall != "":
		return "When that is fixed, retry, and name each node that is not wiped yet with --reinstall: " + o.flags.Propose("install")
	case len(o.Failed) > 0, o.failed:
		return "When that is fixed, retry: " + o.flags.Propose("install")
	case len(o.Held) > 0:
		return "Show the current plan: " + o.flags.Propose("plan")
	case o.endedIn(lifecycle.Maintenance) && o.flags.Until == "": // only a node without a config stops there
		return "The nodes have no machine config yet. To generate it: " + o.flags.Propose("cluster init")
	case o.endedIn(lifecycle.Ready):
		return "Check cluster health: " + o.flags.Propose("cluster health")
	}
	return "See the nodes: " + o.flags.Propose("status")
}

// endedIn reports whether nodes are done, and all of them are in a state.
func (o outcome) endedIn(state lifecycle.State) bool {
	return len(o.Done) > 0 && !slices.ContainsFunc(o.Done, func(n store.Node) bool { return n.State != string(state) })
}

// endingsOf returns a function that returns the ending of a node. If endings differ only in the
// addresses and names of their nodes, it leaves these out, so that the endings are equal.
func endingsOf(nodes []store.Node) func(store.Node) session.Ending {
	exact, common := map[session.Ending]map[session.Ending]bool{}, make(map[string]session.Ending, len(nodes))
	hints := map[session.Ending]string{}
	for _, n := range nodes {
		e := session.EndingOf(n)
		c := e.Common(n.Name)
		if exact[c] == nil {
			exact[c], hints[c] = map[session.Ending]bool{}, session.SharedHint(n.Hint, n.Name)
		}
		exact[c][e], common[n.Name] = true, c
	}
	return func(n store.Node) session.Ending {
		if c := common[n.Name]; len(exact[c]) > 1 {
			c.Hint = hints[c]
			return c
		}
		return session.EndingOf(n)
	}
}

// printWarnings prints what a run has found in the same way as its plan, which may not have known the machines yet.
func printWarnings(w io.Writer, nodes []store.Node) {
	var found api.Plan
	for _, n := range nodes {
		found.Nodes = append(found.Nodes, api.PlanNode{Node: n.Name, Warnings: n.Warnings})
	}
	printRisks(w, found)
}

func printUnfinished(w io.Writer, nodes []store.Node) {
	groups := session.Grouped(nodes, func(n store.Node) string { return n.State }, func(n store.Node) string { return n.Name })
	for i, g := range groups {
		if i == 0 {
			session.Say(w, "\n")
		}
		session.Say(w, "%d not finished, %s: %s\n", len(g.Names), g.Key, session.FoldNames(g.Names))
	}
}

func printSkipped(w io.Writer, nodes []api.PlanNode) {
	type why struct{ reason, hint string }
	groups := session.Grouped(nodes, func(n api.PlanNode) why { return why{n.Reason, n.Hint} }, func(n api.PlanNode) string { return n.Node })
	for i, g := range groups {
		if i == 0 {
			session.Say(w, "\n")
		}
		session.Say(w, "%d skipped: %s: %s\n", len(g.Names), g.Key.reason, session.FoldNames(g.Names))
		if g.Key.hint != "" {
			session.Say(w, "  -> %s\n", g.Key.hint)
		}
	}
}

// mayNeedWipe is true for a failure after which a plain retry may only wait again.
func mayNeedWipe(n store.Node) bool {
	return api.Cause(n.Cause) == api.CauseNotInstalled || api.Cause(n.Cause) == api.CauseNetworkAgain
}
