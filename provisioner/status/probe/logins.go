package probe

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/safety/power"
)

// This file keeps the probes from sending a password that a BMC has rejected (I10).

// isOfCommand reports whether no daemon runs, so that nothing asks the BMCs of running nodes.
func (p *Prober) isOfCommand() bool { return p.Tell == nil }

// recallRejections contacts no BMC. It reads the passwords of the rejected accounts anew, so that a changed one is tried.
func (p *Prober) recallRejections(ctx context.Context, onRequest bool) {
	if p.from.Rejections == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, powerTimeout)
	defer cancel()

	var reading errgroup.Group

	reading.SetLimit(parallelBMCs)

	for _, n := range p.nodes {
		login := power.ConfigOf(n.Node)
		isNeeded := !p.isOfCommand() || n.silent() || n.Running.Stall.IsAtVolume()
		isRecent := n.passwordRead.After(p.opened) && time.Since(n.passwordRead) < hardwareInterval

		switch {
		case !isNeeded, n.BMC.Address == "", n.Known.Hold != nil, !p.from.Rejections.HasAccount(login):
			n.isRejected = false
		case n.isRejected && len(n.BMC.PasswordCommand) > 0 && isRecent && !onRequest: // a vault is not asked twice a minute
		default:
			reading.Go(func() error {
				var err error

				login.Password, err = p.from.Password(ctx, n.BMC)
				n.isRejected = err != nil || p.from.Rejections.Forbids(login) // without a password, there is nothing new to try
				n.passwordRead = time.Now()

				return nil //nolint:nilerr // the job that needs the password reports it
			})
		}
	}

	_ = reading.Wait() // the functions return no error
}

// TakeLoginNews reports whether a BMC has rejected a password since the last call, or accepts one again.
func (p *Prober) TakeLoginNews() bool {
	return p.from.Rejections != nil && p.from.Rejections.TakeNews()
}

// describeLogin returns "" unless it is rejected.
func (n *node) describeLogin(isRejected bool) string {
	if !isRejected {
		return ""
	}

	text := "the BMC has rejected the user " + n.BMC.Username

	if source := power.ConfigOf(n.Node).PasswordSource; source != "" {
		text += " with the password from " + source
	}

	return text
}
