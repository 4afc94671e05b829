package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file follows a node to another address, as when a new Talos presents another MAC to DHCP (siderolabs/talos#10884).

// searchPolls is the least distance between two searches for a node. Every reboot is silent for minutes.
const searchPolls = 6

func (r *Runner) isSearchDue(last time.Time) bool {
	return time.Since(last) >= searchPolls*r.o.Timeouts.Poll
}

func describeMove(from, to string) string {
	return fmt.Sprintf("responds at %s now, and no longer at %s", to, from)
}

// isOtherMachine reports whether what has answered is proven not to be the machine that the turn began with.
func (r Record) isOtherMachine(seen talos.Running) bool {
	return r.UUID != "" && seen.Facts.UUID != "" && !sameUUID(r.UUID, seen.Facts.UUID)
}

// seek returns where the machine of a record is, or else the record's address. The inventory may have given its name to
// another machine since, so the UUID must agree too (I11, I14).
func (r *Runner) seek(ctx context.Context, record Record) string {
	host := r.o.Talos.Locate(ctx, record.Node, record.Host)
	if host == "" || host == record.Host {
		return record.Host
	}

	if seen := r.inspect(ctx, host); !seen.Reached || record.isOtherMachine(seen) {
		return record.Host
	}

	return host
}

// findHost is seek for the record of an earlier process. It only searches if this process has the node at another address. A
// node in try mode is not followed, because its rollback may take it back.
func (r *Runner) findHost(ctx context.Context, record Record, members []Member) string {
	isElsewhere := func(m Member) bool { return m.Name == record.Node && m.Host != record.Host }
	isOnTrial := !record.Tried.IsZero() || !record.TryEnds.IsZero()

	if isOnTrial || !slices.ContainsFunc(members, isElsewhere) {
		return record.Host
	}

	return r.seek(ctx, record)
}

// reenter continues the turn of an earlier process at the address that the node has now.
func (n *node) reenter(ctx context.Context, members []Member) error {
	left := n.record.Host
	n.record.Host = n.r.findHost(ctx, n.record, members)

	if n.record.State == lifecycle.Failed {
		if err := n.retry(ctx); err != nil {
			return err
		}
	}
	if n.record.Host == left {
		return nil
	}

	return n.storeMove(ctx, left, n.record.Host)
}

func (n *node) storeMove(ctx context.Context, from, to string) error {
	return n.enterStep(ctx, step(n.record.Step), "it "+describeMove(from, to), func(r *Record) { r.Host = to })
}

// absence is what one watch knows about a node that is not at its address.
type absence struct {
	// since is when the node was last seen or sought. isReplaced means that something else has answered there since then.
	since      time.Time
	isReplaced bool
}

// look inspects the node, and searches for it when it has been silent for a while. If another machine answers, it searches at
// once, because that ends the turn after a few looks.
func (n *node) look(ctx context.Context, a *absence) (talos.Running, error) {
	seen := n.r.inspect(ctx, n.record.Host)
	if seen.Reached && !n.record.isOtherMachine(seen) {
		*a = absence{since: time.Now()}

		return seen, nil
	}

	isReplaced := seen.Reached || seen.WrongPKI
	if isNews := isReplaced && !a.isReplaced; !isNews && !n.r.isSearchDue(a.since) {
		return seen, nil
	}

	host := n.r.seek(ctx, n.record)
	*a = absence{since: time.Now(), isReplaced: isReplaced}

	if host == n.record.Host {
		return seen, nil
	}
	if err := n.storeMove(ctx, n.record.Host, host); err != nil {
		return seen, err
	}

	return n.r.inspect(ctx, host), nil
}

// followSilent searches for the members that a survey has not reached, and reports whether one has moved. A node in its turn
// is left to its own watch.
func (r *Runner) followSilent(ctx context.Context, s Survey) (hasMoved bool, err error) {
	hosts := make([]string, len(s.Machines))

	var searches errgroup.Group

	searches.SetLimit(r.o.Parallel)

	for i, m := range s.Machines {
		if !m.Running.Reached && !r.isInTurn(m.Name) && r.beginSearch(m.Name) {
			searches.Go(func() error {
				hosts[i] = r.o.Talos.Locate(ctx, m.Name, m.Host)

				return nil
			})
		}
	}

	_ = searches.Wait() // the functions return no error

	for i, m := range s.Machines {
		if hosts[i] == "" || hosts[i] == m.Host {
			continue
		}

		hasMoved = true
		message := m.Name + " " + describeMove(m.Host, hosts[i])
		event := store.Event{Run: r.runID(), Cluster: r.o.Cluster, State: string(lifecycle.Pending), Message: message}

		if err := r.publish(ctx, event); err != nil {
			return false, err
		}
	}

	return hasMoved, ctx.Err()
}

// beginSearch reports whether a gate may search for a member again, and notes that it does.
func (r *Runner) beginSearch(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !r.isSearchDue(r.sought[name]) {
		return false
	}

	r.sought[name] = time.Now()

	return true
}
