package statuscmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// statusView is one call of status.
type statusView struct {
	s        *session.Session
	flags    statusFlags
	picked   func(cluster, node string) bool
	observer *observer
	format   statusFormat
}

// show asks the machines unless a daemon has done so, and prints the result.
func (v *statusView) show(ctx context.Context, stored fleetStatus) error {
	var (
		interim    func(observation)
		isLate     bool
		errInterim error
	)

	if v.format.forPeople && !v.s.AsJSON {
		interim = func(soFar observation) {
			isLate = true
			errInterim = v.format.print(v.s.Out, stored.with(soFar).Nodes, true)
		}
	}

	seen, err := v.observe(ctx, stored, interim)
	if err := cmp.Or(err, errInterim); err != nil {
		return err
	}

	now := stored.with(seen)

	switch {
	case v.s.AsJSON:
		return v.s.PrintJSON(append([]heldNode{}, now.Nodes...))
	case v.explains():
		err = v.explain(now, isLate)
	default:
		err = v.format.print(v.s.Out, now.Nodes, false)
	}

	if err != nil || !v.flags.watch {
		return err
	}

	if !v.explains() {
		v.s.PrintConditions(v.s.ErrOut, now.conditions...)
	}

	return v.watch(ctx, now, seen)
}

func (v *statusView) explains() bool { return v.format.heading != nil && !v.flags.noHeaders }

// observe returns an empty observation if the machines need not be asked.
func (v *statusView) observe(ctx context.Context, stored fleetStatus, interim func(observation)) (observation, error) {
	if stored.source == servingDaemon || v.s.Flags.Output == outputName {
		return observation{}, nil
	}

	return v.observer.observe(ctx, listClusters(stored.Nodes), interim)
}

// explain prints the conditions, the table and the remedies. After an early table, it only repeats the nodes that need attention.
func (v *statusView) explain(now fleetStatus, isLate bool) (err error) {
	w := v.s.Out
	if isLate {
		session.Say(w, "\n")
	}

	v.s.PrintConditions(w, now.conditions...)
	printFailedJobs(w, now.findFailedJobs())

	if isLate {
		err = v.format.printNews(w, now.Nodes)
	} else {
		err = v.format.print(w, now.Nodes, true)
	}

	if err != nil || v.flags.watch {
		return err
	}

	printUnprobed(w, now.Nodes)

	for _, cluster := range now.withoutMembers {
		session.Say(w, "\nNo node of %s is known to be installed. %s shows what is left to do.\n", cluster, advice.Plan.Of(cluster).Inline())
	}

	printRemedies(w, now.withAdviceOfToday(now.Nodes))
	printVerdicts(w, now.verdicts, now.Nodes)

	return nil
}

// printNews prints the rows that need attention, and one line for the others.
func (f statusFormat) printNews(w io.Writer, nodes []heldNode) error {
	var ailing []heldNode

	var synced, uncompared, others int

	for _, n := range nodes {
		switch isHealthy := n.Health.Status == lifecycle.Healthy; {
		case isHealthy && n.Sync.Status == api.Synced:
			synced++
		case isHealthy && n.Sync.Status == api.SyncUnknown:
			uncompared++
		case n.Health.Member:
			ailing = append(ailing, n)
		default:
			others++
		}
	}

	label := "Nodes"
	if len(ailing) > 0 {
		label = "Other nodes"

		if err := f.print(w, ailing, true); err != nil {
			return err
		}
	}

	var counts []string

	count := func(number int, what string) {
		if number > 0 {
			counts = append(counts, strconv.Itoa(number)+" "+what)
		}
	}
	count(synced, "healthy and in sync")
	count(uncompared, "healthy, but not compared")
	count(others, "not known to be installed")

	if len(counts) == 0 {
		return nil
	}

	return session.Tell(w, "%s: %s.\n", label, strings.Join(counts, "; "))
}

// statusPoll is how often `status --watch` reads the state, or asks the daemon.
const statusPoll = 2 * time.Second

// watch prints the nodes that have changed, until ctx ends. It asks the machines as often as a daemon would.
func (v *statusView) watch(ctx context.Context, shown fleetStatus, seen observation) error {
	interval := cmp.Or(v.s.Config.Serve.ProbeInterval, daemon.DefaultProbeInterval)
	observed := time.Now()

	for clock.Sleep(ctx, statusPoll) == nil {
		isDue := time.Since(observed) >= interval
		if isDue {
			v.observer = &observer{s: v.s} // the inventory may have changed
		}

		now, err := v.read(ctx)

		switch {
		case err != nil:
		case isDue, now.source != shown.source: // a job has begun or ended
			seen, err = v.observe(ctx, now, nil)
			now, observed = now.with(seen), time.Now()
		case now.source == ownDaemon: // any other remembers its sweep
			now = now.with(seen)
		}

		if ctx.Err() != nil {
			return nil //nolint:nilerr // Ctrl-C ends the watching
		}
		if err != nil {
			return err
		}

		if err := v.format.print(v.s.Out, changedNodes(shown.Nodes, now.Nodes), false); err != nil {
			return err
		}

		shown = now
	}

	return nil
}

// changedNodes returns the nodes whose health, sync status, state, address or message is different now.
func changedNodes(before, now []heldNode) []heldNode {
	line := func(n heldNode) string {
		return strings.Join([]string{n.Cluster, n.Name, string(n.Health.Status), string(n.Sync.Status), n.State, n.Address, n.summary()}, "\n")
	}
	known := make(map[string]bool, len(before))
	for _, n := range before {
		known[line(n)] = true
	}
	return slices.DeleteFunc(slices.Clone(now), func(n heldNode) bool { return known[line(n)] })
}
