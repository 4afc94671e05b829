package observation

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
)

// Locate returns the machine of a node if a Talos of its cluster proves to be that machine at one of its leads (I5), and
// otherwise nil. It asks no BMC, renders no config and inspects no other member, so a job may repeat it while it waits.
func (o *Observer) Locate(ctx context.Context, n inventory.Node, last string) *Machine {
	ctx, end := memo.Share(ctx)
	defer end()

	m := o.recall(n)
	seen := o.askLeads(ctx, o.leadsOf(m, last))
	o.learnIfShown(m, seen)

	for _, s := range seen {
		m.System, m.Host, m.Probe, m.Running = Configured, s.host, s.probe, s.running

		if s.running.Reached && o.Fleet.IsNode(n, s.facts()) && o.wrongName(m) == "" {
			return m
		}
	}

	return nil
}

// recall returns what is known about the machine of a node before anybody is asked.
func (o *Observer) recall(n inventory.Node) *Machine {
	m := &Machine{Node: n, BMCErr: ErrNotAsked, Facts: o.Fleet.Reported(n.ID())}
	m.Known = o.Known.Find(n, m.Facts)
	m.Record, _ = m.Known.Record(o.State) // the other leads must do

	return m
}

// learnIfShown lets the facts in the state stand for those of a BMC, once a Talos of the cluster has shown them.
func (o *Observer) learnIfShown(m *Machine, seen []sighting) {
	isShown := func(s sighting) bool { return s.running.Reached && s.shows(m.Known.Facts) }

	if m.Facts.Empty() && !m.Known.New && slices.ContainsFunc(seen, isShown) {
		m.Facts = m.Known.Facts
		o.Fleet.Learn(m.Node.ID(), m.Facts)
	}
}

func (o *Observer) leadsOf(m *Machine, seen ...string) Leads {
	return Leads{Node: m.Node, Seen: seen, Known: m.Known, Record: m.Record, Reported: m.Facts, Leases: o.readLeases()}
}

// askLeads asks the node's own leads while it reads those of its cluster, and then these too.
func (o *Observer) askLeads(ctx context.Context, leads Leads) []sighting {
	n, own := leads.Node, leads.List()

	var (
		atOwn  []sighting
		asking sync.WaitGroup
	)

	asking.Go(func() { atOwn = o.ask(ctx, n, nil, own...) })

	leads.Lists = o.readLists(ctx, n)
	listed := slices.DeleteFunc(leads.List(), func(host string) bool { return slices.Contains(own, host) })
	atListed := o.ask(ctx, n, nil, listed...)

	asking.Wait()

	return append(atOwn, atListed...)
}

// headStart is how long the ip is asked alone. It has room for a lost SYN, and for a host that is busy with hundreds of nodes.
const headStart = 2 * time.Second

// hesitates reports whether the head start has passed before probed is closed.
func hesitates(ctx context.Context, probed <-chan struct{}) bool {
	select {
	case <-ctx.Done():
	case <-probed:
	case <-time.After(headStart):
		return true
	}

	return false
}

// lookAhead asks the further leads of a node beside an ip that hesitates, so that the timeouts do not add up. It concludes
// nothing: the search finds the answers, and the silences, in the memo.Share of the observation.
func (o *Observer) lookAhead(ctx context.Context, t Target, probed <-chan struct{}) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)

	var looking sync.WaitGroup

	looking.Go(func() {
		if hesitates(ctx, probed) {
			o.askLeads(ctx, o.leadsOf(o.recall(t.Node), t.Hosts...))
		}
	})

	return func() {
		cancel()
		looking.Wait()
	}
}
