package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Own is the daemon that a command starts in its own process if no other daemon runs. It uses the
// inventory from Apply, and starts and continues nothing without a request. Its work ends with the
// command, and no other daemon continues it by itself.
type Own struct {
	*Daemon
	user string
	// rollout is from the last call of PlanUpgrade.
	rollout *rolloutOp
}

// NewOwn makes the daemon for the command of a user. It does nothing yet.
func NewOwn(o Options, user string) (*Own, error) {
	d, err := New(o)
	if err != nil {
		return nil, err
	}
	d.own = true
	return &Own{Daemon: d, user: user}, nil
}

// Duty is how much the daemon of a command has to do.
type Duty int

// The duties.
const (
	Reads Duty = iota // It answers from the state.
	Holds             // It sets and ends holds.
	Plans             // It asks machines, and changes nothing.
	Works             // It changes machines, but none of them boots from the network.
	Boots             // It changes machines, leads the site, and answers machines that boot.
)

// Writes reports whether the duty needs a state that can be written.
func (d Duty) Writes() bool { return d != Reads && d != Plans }

// ReachesMachines reports whether the daemon contacts machines, and therefore uses its Host.
func (d Duty) ReachesMachines() bool { return d != Reads && d != Holds }

// ChangesMachines reports whether the daemon may change machines.
func (d Duty) ChangesMachines() bool { return d == Works || d == Boots }

// Attend does a duty until command returns. If a boot service fails or the leadership is lost, it ends
// the context of command, and returns that error.
func (o *Own) Attend(ctx context.Context, duty Duty, command func(context.Context) error) (err error) {
	if !duty.ReachesMachines() {
		return command(ctx)
	}
	if duty.ChangesMachines() && !o.opts.IgnoreController {
		o.leases.lookups = map[string]*leaseLookup{}
	}
	o.installer.onlyPlans = duty == Plans
	o.prober.answersOnce = duty == Plans
	var leadership *store.Leadership
	if duty == Boots {
		if leadership, err = o.leadSite(ctx); err != nil {
			return err
		}
	}
	attending, cancel := context.WithCancel(ctx)
	defer cancel()
	var ended error
	err = o.lead(attending, leadership, func(l *leading) error {
		defer cancel() // no work goes on unseen after the command has returned
		if duty == Boots {
			o.installer.endDeparted(l)
		}
		if ended = o.settleState(l.ctx, duty); ended == nil {
			close(l.resumed)
			ended = command(l.ctx)
		}
		return ended
	})
	if errors.Is(err, context.Canceled) {
		return cmp.Or(ended, ctx.Err()) // the command says more than a service that was stopped
	}
	return err
}

// settleState ends in the state what earlier processes and edits of the inventory have left open.
func (o *Own) settleState(ctx context.Context, duty Duty) error {
	if !duty.Writes() {
		return nil
	}
	g := o.inventory.newestGeneration()
	if _, err := o.registry(g).Sync(); err != nil {
		return err
	}
	o.settleHistory(ctx)
	// The state only has the newest upgrade of a cluster, and this command may replace it.
	if _, err := o.queue.openRequests(); err != nil {
		return err
	}
	return endRemovals(o.opts.Store, g)
}

// leadTimeout is how long a command waits to lead its site. If the controller that led it has just died,
// this process can take over within this time.
const leadTimeout = 15 * time.Second

// leadSite makes this process the controller of its site. Only one controller may answer DHCP on a
// network segment, so it returns an error if a daemon leads the site already.
func (o *Own) leadSite(ctx context.Context) (*store.Leadership, error) {
	bounded, cancel := context.WithTimeout(ctx, leadTimeout)
	defer cancel()
	leadership, err := o.opts.Store.Lead(bounded, o.opts.Site)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		who, _, _ := o.opts.Store.Leader(o.opts.Site)
		return nil, &api.Error{Code: api.CodeBusy, Message: fmt.Sprintf(
			"%s leads the site %q, and only one controller can serve a network segment: connect to it with --server URL, or run this on its host",
			cmp.Or(who, "another controller"), o.opts.Site)}
	}
	return leadership, nil
}
