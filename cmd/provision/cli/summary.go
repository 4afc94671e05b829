package cli

import (
	"cmp"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// outcome says how a run ended, for a person.
type outcome struct {
	install.Summary
	flags flags // of the run
	took  time.Duration
	// failed means that something else than a node has failed.
	failed bool
}

// ending says how a node ended. Nodes with the same ending are printed together.
type ending struct{ state, cause, message, err, hint string }

// print prints first the nodes that need attention, and then the numbers, so that these are the last
// lines on the screen.
func (o outcome) print(w io.Writer) {
	printSkipped(w, o.Skipped)
	printUnfinished(w, o.Unfinished)
	printWarnings(w, slices.Concat(o.Done, o.Failed, o.Unfinished))
	for _, nodes := range [][]store.Node{o.Failed, o.Held} {
		for _, g := range grouped(nodes, endingsOf(nodes), func(n store.Node) string { return n.Name }) {
			printEnding(w, g)
		}
	}
	say(w, "\n%d done, %d failed, %d held, %d skipped", len(o.Done), len(o.Failed), len(o.Held), len(o.Skipped))
	if n := len(o.Unfinished); n > 0 {
		say(w, ", %d not finished", n)
	}
	say(w, "\nIt took %s. %s\n", wording.Span(o.took), o.next())
}

// next returns a sentence with the command that is useful now.
func (o outcome) next() string {
	switch {
	case len(o.Unfinished) > 0 && o.flags.reinstall != "": // a proposed command has no permissions, and would wipe nothing
		return "The reinstallation is unfinished."
	case len(o.Unfinished) > 0:
		return "To resume: " + o.flags.propose("install")
	case slices.ContainsFunc(o.Failed, mayNeedWipe) && o.flags.reinstall == "":
		return "Follow the advice above, and then finish the other nodes with: " + o.flags.propose("install")
	case (len(o.Failed) > 0 || o.failed) && o.flags.reinstall != "":
		return "When that is fixed, retry, and name each node that is not wiped yet with --reinstall: " + o.flags.propose("install")
	case len(o.Failed) > 0, o.failed:
		return "When that is fixed, retry: " + o.flags.propose("install")
	case len(o.Held) > 0:
		return "Show the current plan: " + o.flags.propose("plan")
	case o.endedIn(lifecycle.Maintenance) && o.flags.until == "": // only a node without a config stops there
		return "The nodes have no machine config yet. To generate it: " + o.flags.propose("cluster init")
	case o.endedIn(lifecycle.Ready):
		return "Check cluster health: " + o.flags.propose("cluster health")
	}
	return "See the nodes: " + o.flags.propose("status")
}

// endedIn reports whether nodes are done, and all of them are in a state.
func (o outcome) endedIn(state lifecycle.State) bool {
	return len(o.Done) > 0 && !slices.ContainsFunc(o.Done, func(n store.Node) bool { return n.State != string(state) })
}

// endingsOf returns a function that returns the ending of a node. If endings differ only in the
// addresses and names of their nodes, it leaves these out, so that the endings are equal.
func endingsOf(nodes []store.Node) func(store.Node) ending {
	exact, common := map[ending]map[ending]bool{}, make(map[string]ending, len(nodes))
	hints := map[ending]string{}
	for _, n := range nodes {
		e := endingOf(n)
		c := e.common(n.Name)
		if exact[c] == nil {
			exact[c], hints[c] = map[ending]bool{}, sharedHint(n.Hint, n.Name)
		}
		exact[c][e], common[n.Name] = true, c
	}
	return func(n store.Node) ending {
		if c := common[n.Name]; len(exact[c]) > 1 {
			c.hint = hints[c]
			return c
		}
		return endingOf(n)
	}
}

func endingOf(n store.Node) ending {
	return ending{state: strings.ToLower(n.State), cause: n.Cause, message: n.Message, err: n.Error, hint: n.Hint}
}

// common returns the ending without the name and the addresses of its node.
func (e ending) common(name string) ending {
	for _, text := range []*string{&e.message, &e.err, &e.hint} {
		*text = withoutOwn(*text, name)
	}
	return e
}

// printEnding prints the names of nodes with the same ending, its cause as the documentation names it,
// the error, and what to do.
func printEnding(w io.Writer, g alike[ending]) {
	say(w, "\n%s", foldNames(g.names))
	if len(g.names) > 1 {
		say(w, " (%d nodes)", len(g.names))
	}
	switch e := g.key; {
	case e.cause == "":
		say(w, " %s", e.state)
	case strings.HasPrefix(e.cause, e.state):
		say(w, " %s", e.cause)
	default:
		say(w, " %s, %s", e.state, e.cause)
	}
	say(w, ": %s\n", indented(cmp.Or(g.key.err, g.key.message)))
	if g.key.hint != "" {
		say(w, "  -> %s\n", g.key.hint)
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
	groups := grouped(nodes, func(n store.Node) string { return n.State }, func(n store.Node) string { return n.Name })
	for i, g := range groups {
		if i == 0 {
			say(w, "\n")
		}
		say(w, "%d not finished, %s: %s\n", len(g.names), g.key, foldNames(g.names))
	}
}

func printSkipped(w io.Writer, nodes []api.PlanNode) {
	type why struct{ reason, hint string }
	groups := grouped(nodes, func(n api.PlanNode) why { return why{n.Reason, n.Hint} }, func(n api.PlanNode) string { return n.Node })
	for i, g := range groups {
		if i == 0 {
			say(w, "\n")
		}
		say(w, "%d skipped: %s: %s\n", len(g.names), g.key.reason, foldNames(g.names))
		if g.key.hint != "" {
			say(w, "  -> %s\n", g.key.hint)
		}
	}
}

// mayNeedWipe is true for a failure after which a plain retry may only wait again.
func mayNeedWipe(n store.Node) bool {
	return api.Cause(n.Cause) == api.CauseNotInstalled || api.Cause(n.Cause) == api.CauseNetworkAgain
}
