package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/bmc"
)

// BMC is a BMC to check.
type BMC struct {
	// Node is the name of its node.
	Node string
	// Config is the configuration that a run would use. The account is not used.
	Config bmc.Config
}

// bmcParallel limits the connections at the same time. Each BMC gets one (I10).
const bmcParallel = 32

func checkBMCs(ctx context.Context, h *host) []Finding {
	var mu sync.Mutex
	var bad []Finding
	var answers atomic.Bool
	var group errgroup.Group
	group.SetLimit(bmcParallel)
	targets := once(h.BMCs)
	for _, b := range targets {
		group.Go(func() error {
			if f, err := h.reach(ctx, b); err != nil {
				if !isNetworkFault(err) {
					answers.Store(true)
				}
				mu.Lock()
				defer mu.Unlock()
				bad = append(bad, f)
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no errors
	slices.SortFunc(bad, func(a, b Finding) int { return strings.Compare(a.Subject, b.Subject) })
	if len(targets) == 0 {
		return nil
	}
	summary := ok("", fmt.Sprintf("%d of %d BMCs can be reached", len(targets)-len(bad), len(targets)))
	if len(bad) == len(targets) {
		hint := "check that this host has a route to the BMCs' network, and that TCP 443 is open"
		if answers.Load() {
			hint = "the network is not the only cause: see the hint for each BMC"
		}
		summary = fail("", summary.Message+": "+subjectsOf(bad), hint)
	}
	return append([]Finding{summary}, bad...)
}

func isNetworkFault(err error) bool {
	_, failedOnSocket := errors.AsType[*net.OpError](err)
	return failedOnSocket || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// subjectsOf lists the subjects of findings, as many as fit on a line.
func subjectsOf(all []Finding) string {
	const most = 5
	names := make([]string, 0, most+1)
	for i, f := range all {
		if i == most {
			names = append(names, fmt.Sprintf("and %d more", len(all)-most))
			break
		}
		names = append(names, f.Subject)
	}
	return strings.Join(names, ", ")
}

// once removes duplicate BMCs, because the nodes of one enclosure may share theirs.
func once(all []BMC) []BMC {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(all), func(b BMC) bool {
		known := seen[b.Config.Address]
		seen[b.Config.Address] = true
		return known
	})
}

// reach makes the first request of a run with the same TLS settings. It reads the root document,
// which needs no account. It fails if a job could not use this BMC.
func (h *host) reach(ctx context.Context, b BMC) (Finding, error) {
	subject := b.Node + " " + b.Config.Address
	limit := max(h.ConnectTime, b.Config.Timeouts.Dial)                 // bmc.timeout may raise it
	b.Config.Timeouts = bmc.Timeouts{Dial: limit, Operation: 2 * limit} // the request has the shorter limit, because its error says more
	asked := h.Now()
	clock, err := h.Pool.Reach(ctx, b.Config)
	if err != nil {
		if told, ok := errors.AsType[*bmc.Error](err); ok {
			return fail(subject, told.Err.Error(), cmp.Or(told.Hint, "check the BMC's own log; a BMC reset often helps")), err
		}
		return fail(strings.TrimSpace(b.Node), err.Error(), "fix this BMC's entry in the inventory"), err
	}
	if !clock.IsZero() {
		h.sample("the BMC of "+b.Node, asked, h.Now(), clock.Format(http.TimeFormat), false)
	}
	return Finding{}, nil
}
