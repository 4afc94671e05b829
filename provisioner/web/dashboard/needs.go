package dashboard

import (
	"cmp"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// The limits keep the first page short, whatever happens to a thousand nodes.
const (
	maxCauses = 12 // of one kind
	maxPlaces = 24 // of one cause
	maxOpen   = 2  // places that are not folded away
	maxNamed  = 4  // nodes of one place
)

// needKind is a kind of thing that needs a person.
type needKind struct {
	group
	Word string
	URL  string // of the page that has all of this kind
}

var (
	needDown      = needKind{groupFailed, "Down", "/nodes?show=down"}
	needDegraded  = needKind{group{groupHeld.Key, groupHeld.Name, groupDegraded.Mark}, "Degraded", "/nodes?show=degraded"}
	needUnprobed  = needKind{group{groupHeld.Key, groupHeld.Name, groupUnknown.Mark}, "Health unknown", "/nodes?show=unknown"}
	needUnhealthy = needKind{groupFailed, "Not healthy", ""}
	needRefused   = needKind{groupFailed, "Refused", ""}
	needStopped   = needKind{groupFailed, "Stopped", "/runs"}
	needBlocked   = needKind{groupFailed, "Blocked", "/runs"}
	needFailed    = needKind{groupFailed, "Failed", "/nodes?show=failed"}
	needPerson    = needKind{groupHeld, "Action required", "/nodes"}
	needSuspended = needKind{groupHeld, "Suspended", ""}
	needConflict  = needKind{groupHeld, "In conflict", "/collisions"}
	needHeld      = needKind{groupHeld, "Held", "/nodes?show=held"}
	needLate      = needKind{groupHeld, "Slow", "/nodes?show=late"}
	needWarning   = needKind{groupHeld, "Warning", ""}
	needOnHold    = needKind{group{groupNew.Key, groupNew.Name, groupHeld.Mark}, "On hold", "/nodes?show=onhold"}
	needUnknown   = needKind{groupNew, "Unknown", ""}
)

// needKinds has the order of the page, with the most urgent kind first.
var needKinds = []needKind{
	needDown, needDegraded, needUnhealthy, needUnprobed,
	needRefused, needStopped, needBlocked, needFailed, needBackup, needPerson, needSuspended, needConflict, needHeld, needLate, needWarning, needOnHold, needUnknown,
}

// need is one cause for which a person is needed, with all the nodes that have it.
type need struct {
	Kind           needKind
	Cause          string
	Detail, Remedy string // of its first node
	// Facts and Steps are the lines of a blocker, which has neither Detail nor Remedy.
	Facts, Steps []string
	Since        time.Time // of its first node; may be zero
	Link, More   string    // URL and text of a link
	Places       []place
	// alike tells needs with the same cause apart, if they have different remedies.
	alike string
	// comesFirst means that other blockers of its cluster wait for it, however urgent they are.
	comesFirst bool
}

// place is the nodes of a need that one command reaches.
type place struct {
	Cluster string
	Nodes   []string // none if the need is one of the whole cluster
	Command string
	// Busy means that the command must wait for the end of the cluster's run.
	Busy bool
	// IsLater means that another blocker of the cluster comes first.
	IsLater bool
	// action is the command for the nodes. Without one, Command is used as it is.
	action action
}

// Key returns the id of the row's element.
func (n need) Key() string { return elementID("a", n.Kind.Word, n.Cause, n.alike) }

// Outcome returns the kind in words, with its colour and symbol.
func (n need) Outcome() outcome { return outcome{n.Kind.group, n.Kind.Word} }

// Count returns the number of its nodes.
func (n need) Count() (count int) {
	for _, p := range n.Places {
		count += len(p.Nodes)
	}
	return count
}

// Open returns the places that are shown at once.
func (n need) Open() []place { return n.Places[:min(len(n.Places), maxOpen)] }

// Folded returns the other places.
func (n need) Folded() listed[place] { return firstItems(n.Places[len(n.Open()):], maxPlaces) }

// Named returns the nodes that get a link.
func (p place) Named() listed[string] { return firstItems(p.Nodes, maxNamed) }

// needList collects needs, and puts those with the same cause together.
type needList struct {
	needs []need
	at    map[[3]string]int
}

// add adds a need that has at most one place.
func (l *needList) add(n need) {
	key := [3]string{n.Kind.Word, n.Cause, n.alike}
	at, known := l.at[key]
	if !known {
		l.at[key], l.needs = len(l.needs), append(l.needs, n)
		return
	}
	same := &l.needs[at]
	for _, p := range n.Places {
		i := slices.IndexFunc(same.Places, func(o place) bool { return o.Cluster == p.Cluster && o.action == p.action && o.Command == p.Command })
		if i < 0 {
			same.Places = append(same.Places, p)
		} else {
			same.Places[i].Nodes = append(same.Places[i].Nodes, p.Nodes...)
		}
	}
}

// needsOf returns what needs a person, the most urgent first.
func needsOf(now *snapshot, c commands) []need {
	l := &needList{at: map[[3]string]int{}}
	l.addDaemon(now)
	l.addVerdicts(now)
	l.addBlockers(now, c)
	l.addRuns(now, c)
	l.addNodes(now)
	var all []need
	for _, kind := range needKinds {
		ofKind := slices.DeleteFunc(slices.Clone(l.needs), func(n need) bool { return n.Kind != kind })
		slices.SortStableFunc(ofKind, func(a, b need) int { return cmp.Compare(b.Count(), a.Count()) })
		shown := firstItems(ofKind, maxCauses)
		for _, n := range shown.Items {
			all = append(all, n.withCommands(now, c))
		}
		if shown.Rest > 0 {
			all = append(all, need{Kind: kind, Cause: plural(shown.Rest, "other cause"), Link: kind.URL, More: "Show all"})
		}
	}

	isFirst := func(n need) bool { return n.comesFirst }
	first := slices.DeleteFunc(slices.Clone(all), func(n need) bool { return !n.comesFirst })

	return append(first, slices.DeleteFunc(all, isFirst)...)
}

// withCommands writes the commands, once all nodes of the places are known.
func (n need) withCommands(now *snapshot, c commands) need {
	for i, p := range n.Places {
		if p.action != (action{}) {
			n.Places[i].Command = c.forNodes(p.action, p.Cluster, p.Nodes)
			n.Places[i].Busy = p.action.verb == advice.Install && now.installs(p.Cluster)
		}
	}
	return n
}

// addDaemon adds what concerns no single cluster.
func (l *needList) addDaemon(now *snapshot) {
	for _, c := range now.health {
		switch {
		case !c.OK:
			l.add(need{Kind: needUnhealthy, Cause: c.Name, Detail: c.What, Remedy: "check the daemon log"})
		case c.Warns && !kinds.IsWaitingCheck(c.Name): // addBlockers says more about those
			l.add(need{Kind: needWarning, Cause: c.Name, Detail: c.What})
		}
	}
	if n := len(now.unknown); n > 0 {
		l.add(need{Kind: needUnknown, Cause: plural(n, "machine") + " requested a boot script without being in the inventory", Link: "/unknown", More: "Their inventory files"})
	}
}

// plural returns a number with its noun.
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return number(n) + " " + noun + "s"
}
