package probe

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// ledger has the members of a cluster by name, with what was last announced about each. The name "" stands for the whole
// cluster. It is stored, so that a restart neither repeats an event nor forgets a member that is down.
type ledger map[string]told

type told struct {
	Status lifecycle.Health `json:"status"`
	Since  time.Time        `json:"since"`
	// Faults are the hardware faults that an event has named.
	Faults string `json:"faults,omitempty"`
}

// mark has a colon, which no cluster may have, so it differs from the marks of nodes.
func (p *Prober) mark(c *cluster) string { return "health:" + p.Site + ":" + c.Name }

func (p *Prober) loadLedgers() error {
	marks := sync.OnceValues(p.Store.Marks)
	for _, c := range p.clusters {
		if c.ledger != nil {
			continue
		}
		stored, err := marks()
		if err != nil {
			return err
		}
		if json.Unmarshal([]byte(stored[p.mark(c)]), &c.ledger) != nil || c.ledger == nil {
			c.ledger = ledger{} // there is none yet; a damaged one only costs a repeated event
		}
		for _, n := range c.nodes {
			n.answered = c.ledger[n.Name].Since
		}
	}
	return nil
}

// announce stores an event for each change, and then the ledgers that have changed. A crash in between repeats an event,
// and never loses one.
func (p *Prober) announce(interval time.Duration) error {
	var failures []error
	for _, name := range slices.Sorted(maps.Keys(p.clusters)) {
		c := p.clusters[name]
		next := make(ledger, len(c.nodes))
		note := func(name string, now told, news *store.Event) {
			if news != nil {
				if err := p.Tell(*news); err != nil {
					failures, now = append(failures, err), c.ledger[name]
				}
			}
			if now.Status != "" {
				next[name] = now
			}
		}
		now, news := c.news()
		note("", now, news)
		for _, n := range c.nodes {
			now, news := n.news(interval)
			now.Faults = c.ledger[n.Name].Faults
			if news == nil { // one event a sweep, so that a failure repeats only that
				now.Faults, news = n.findHardwareNews()
			}
			note(n.Name, now, news)
		}
		if maps.Equal(next, c.ledger) && !c.unsaved {
			continue
		}
		text, err := json.Marshal(next)
		if err == nil {
			err = p.Store.SetMarks(map[string]string{p.mark(c): string(text)})
		}
		c.ledger, c.unsaved, failures = next, err != nil, append(failures, err)
	}
	if err := errors.Join(failures...); err != nil {
		return fmt.Errorf("announce the health of nodes: %w", err)
	}
	return nil
}

// news returns the node's entry in the ledger, and the event that leads to it, or nil.
func (n *node) news(interval time.Duration) (told, *store.Event) {
	h, before := n.health, n.cluster.ledger[n.Name]
	if !h.Member {
		return told{}, nil
	}
	if before.Status == "" {
		before = told{Status: lifecycle.Healthy, Since: time.Now().UTC()}
	}
	switch {
	case h.Status == lifecycle.Healthy && before.Status.Failing():
		return told{Status: h.Status, Since: h.Checked}, n.event("recovered")
	case !h.Status.Failing(), h.Status == before.Status, h.Held:
		return before, nil
	case h.Status == lifecycle.Degraded && n.degraded.After(h.Checked.Add(-interval/2)): // a booting node or a restarting pod recovers by itself
		return before, nil
	}
	return told{Status: h.Status, Since: h.Since}, n.event("failed its probe")
}

// findHardwareNews returns the faults for the ledger, and the event that names them if they have changed.
func (n *node) findHardwareNews() (string, *store.Event) {
	before := n.cluster.ledger[n.Name].Faults
	if !n.health.Member || n.health.Held || !n.hardware.Knows(bmcreport.TopicFaults) {
		return before, nil
	}

	faults := n.hardware.DescribeFaults()
	if faults == "" || faults == before {
		return faults, nil
	}

	e := n.event("has a hardware fault")
	e.Health = string(lifecycle.Faulty)
	e.Error = faults
	e.Hint = verdict.PartsHint.For(advice.Subject{Cluster: n.Cluster, Node: n.Name})

	return faults, e
}

// event leaves the node in the state of its last job.
func (n *node) event(message string) *store.Event {
	e := healthEvent(n.Cluster, message, n.health)
	e.Node, e.State, e.Previous = n.Name, n.Record.State, n.Record.State
	return e
}

// news is like that of a node, for the one event that stands for all members if none of the site answers.
func (c *cluster) news() (told, *store.Event) {
	before := c.ledger[""]
	switch blind := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.health.Reason == reasonNoNetwork }); {
	case blind && before.Status == "":
		h := healthFor(reasonNoNetwork, "")
		h.Hint = reasons[reasonNoNetwork].hint.For(advice.Subject{Cluster: c.Name})
		return told{Status: lifecycle.HealthUnknown, Since: time.Now().UTC()}, healthEvent(c.Name, "the health of its nodes is unknown", h)
	case before.Status != "" && slices.ContainsFunc(c.nodes, (*node).Answers):
		return told{}, healthEvent(c.Name, "its nodes are reachable again", healthFor("", ""))
	}
	return before, nil
}

func healthEvent(cluster, message string, h api.NodeHealth) *store.Event {
	return &store.Event{Time: time.Now().UTC(), Cluster: cluster, Health: string(h.Status), Message: message, Error: h.Message, Hint: h.Hint}
}
