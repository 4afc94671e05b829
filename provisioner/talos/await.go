package talos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// maxCandidates limits how many addresses of one machine are probed at the same time.
	maxCandidates = 8
	// knock is the time between two tries at an address that does not answer, and also the limit
	// for each connection. The kernel repeats a lost SYN after 1 s, 3 s and 7 s, so a new try is
	// faster.
	knock = 800 * time.Millisecond
	// knockLate replaces knock after lateAfter, because a machine that was missing for so long will
	// hardly appear within the next second.
	knockLate = 3 * time.Second
	lateAfter = 15 * time.Minute
	// lookAgain is the pause after an answer that is not the expected one. It doubles up to
	// lookAgainMost while the answer stays the same.
	lookAgain     = 250 * time.Millisecond
	lookAgainMost = 4 * time.Second
)

// Await probes the possible addresses of a machine at the same time until accept returns true, and
// returns that observation. The addresses may come from the inventory, a lease or the boot request.
// hosts is called again each time, so new addresses are included. Only the first 8 are probed.
// hosts and accept are called on the caller's goroutine.
//
// A node that comes up is noticed within a second, and after a quarter of an hour within four. An
// address with another answer is probed less often until its answer changes, at least every 4 s.
//
// When ctx ends, the error says what was last seen at each address, and wraps the error of the
// context.
func (p Prober) Await(ctx context.Context, hosts func() []string, accept func(Observation) bool) (Observation, error) {
	probing, cancel := context.WithCancel(ctx)
	defer cancel()
	w := &watch{began: time.Now(), candidates: map[string]*candidate{}}
	seen := make(chan Observation)
	for {
		now := time.Now()
		current := distinct(hosts())
		for _, host := range current {
			if w.due(host, now) {
				go func() {
					select {
					case seen <- p.probe(probing, host, knock):
					case <-probing.Done():
					}
				}()
			}
		}
		timer := time.NewTimer(w.untilDue(current, now))
		select {
		case <-ctx.Done():
			timer.Stop()
			return w.last(), fmt.Errorf("waiting for Talos: %s: %w", w.summary(), context.Cause(ctx))
		case o := <-seen:
			timer.Stop()
			if accept(o) {
				return o, nil
			}
			w.note(o, time.Now())
		case <-timer.C:
		}
	}
}

// watch is the state of an Await.
type watch struct {
	began      time.Time
	candidates map[string]*candidate
}

// candidate is a possible address of the machine.
type candidate struct {
	probing bool
	next    time.Time
	pause   time.Duration
	last    Observation
}

// due returns true if it is time to probe a candidate.
func (w *watch) due(host string, now time.Time) bool {
	c := w.candidates[host]
	if c == nil {
		c = &candidate{last: Observation{Host: host}}
		w.candidates[host] = c
	}
	if c.probing || now.Before(c.next) {
		return false
	}
	// The time counts from the start of the probe. So a probe that used all its time is repeated at
	// once.
	c.probing, c.next = true, now.Add(w.knock(now))
	return true
}

func (w *watch) knock(now time.Time) time.Duration {
	if now.Sub(w.began) > lateAfter {
		return knockLate
	}
	return knock
}

// note stores an observation that was not accepted.
func (w *watch) note(o Observation, now time.Time) {
	c := w.candidates[o.Host]
	c.probing = false
	switch {
	case o.State == Unreachable:
		c.pause = 0
	case sameAnswer(c.last, o):
		c.pause = min(max(2*c.pause, lookAgain), lookAgainMost)
		c.next = now.Add(c.pause)
	default:
		c.pause = lookAgain
		c.next = now.Add(c.pause)
	}
	c.last = o
}

func sameAnswer(a, b Observation) bool {
	return a.State == b.State && a.Stage == b.Stage && a.Ready == b.Ready
}

// untilDue returns how long to wait before the next probe. hosts is called again at that time.
func (w *watch) untilDue(hosts []string, now time.Time) time.Duration {
	wait := knock
	for _, host := range hosts {
		if c := w.candidates[host]; !c.probing {
			wait = min(wait, max(c.next.Sub(now), time.Millisecond))
		}
	}
	return wait
}

// last returns the most useful observation. Addresses that answer come first.
func (w *watch) last() Observation {
	var best Observation
	for _, host := range w.hosts() {
		if o := w.candidates[host].last; best.Host == "" || best.State == Unreachable && o.State != Unreachable {
			best = o
		}
	}
	return best
}

// summary lists what was seen at each address.
func (w *watch) summary() string {
	var parts []string
	for _, host := range w.hosts() {
		switch o := w.candidates[host].last; {
		case o.Err != nil:
			parts = append(parts, o.Err.Error())
		case o.State == Unreachable:
			parts = append(parts, host+" was not fully probed")
		case o.Stage != "":
			parts = append(parts, fmt.Sprintf("%s is in %s mode, stage %s, ready %t", host, o.State, o.Stage, o.Ready))
		default:
			parts = append(parts, fmt.Sprintf("%s is %s", host, o.State))
		}
	}
	if len(parts) == 0 {
		return "the machine has no known address"
	}
	return strings.Join(parts, "; ")
}

func (w *watch) hosts() []string {
	hosts := make([]string, 0, len(w.candidates))
	for host := range w.candidates {
		hosts = append(hosts, host)
	}
	slices.Sort(hosts)
	return hosts
}

// distinct removes empty and repeated addresses, and those above the limit.
func distinct(hosts []string) []string {
	var list []string
	for _, host := range hosts {
		if host != "" && !slices.Contains(list, host) && len(list) < maxCandidates {
			list = append(list, host)
		}
	}
	return list
}
