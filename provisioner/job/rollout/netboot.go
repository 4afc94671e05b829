package rollout

import (
	"context"
	"fmt"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// NetBoot boots nodes from the network once, without a new installation. Talos finds its config on the disk, runs
// it with the version that was booted, and does not change the disk. This helps if the old version cannot write
// the boot assets of the new one.
type NetBoot interface {
	// May returns an error if the boot is impossible or could harm the data of the node. It changes nothing.
	May(node string, target release.Version) error
	// Boot power cycles the node into the target, and returns when the node has loaded it.
	Boot(ctx context.Context, node string, target release.Version) error
}

// checkNetBoot checks that the node can be booted from the network, and keeps its data.
func checkNetBoot(p planner, m Machine, n *PlanNode) []finding.Finding {
	if p.NetBoot == nil || len(n.Stops) == 0 {
		return nil
	}
	var found []finding.Finding
	for _, stop := range n.Stops {
		if err := p.NetBoot.May(m.Name, stop); err != nil {
			found = append(found, finding.Find(finding.CodeNetBoot, m.Name, "it cannot be booted from the network: %v", err))
			break
		}
	}
	if m.recovers {
		return adviseBootMenu(found, *m.Fallback)
	}
	if m.Running.SystemDisk == "" {
		found = append(found, finding.Find(finding.CodeNetBoot, m.Name, "it does not report the disk that Talos is installed on: a boot from the network might find no config there"))
	}
	return found
}

// needsNetBoot reports whether the node must still boot the target from the network before it installs.
func (n *node) needsNetBoot() bool { return n.r.o.NetBoot != nil && !n.record.NetBooted }

// isFreeToNetBoot reports whether the node is not known to have an installation in progress or waiting for its boot. After a
// boot from the network, it would no longer show one. A node that does not answer has only this way back.
func (n *node) isFreeToNetBoot(ctx context.Context) (bool, error) {
	if n.record.Step == string(stepNetBooting) {
		return true, nil
	}
	m := n.r.surveyNode(ctx, Member{Host: n.record.Host})
	if !m.Running.Reached || m.Running.BootID == "" {
		return true, nil
	}
	notes, err := n.r.installOrders(ctx)
	m.Last, m.orderNote = n.record, notes.find(m.Host, m.Running.BootID)
	b := m.nextBoot()
	return m.DetailsErr == nil && b.ordered == "" && b.unbooted == "", err
}

// netBoot boots the target from the network. The node then continues like any other: the new version writes its
// boot assets, and the node reboots from its disk.
func netBoot(ctx context.Context, n *node) (transition, error) {
	if n.record.Step == string(stepNetBooting) {
		// The power cycle may have been done already. Wait for its effect before doing it again.
		_, seen, err := n.watch(ctx, n.r.o.Timeouts.Reboot, func(_ Record, seen talos.Running) bool { return n.runsTarget(seen) })
		if err != nil {
			return transition{}, err
		}
		if n.runsTarget(seen) {
			return n.netBooted(ctx)
		}
	}
	seen := n.r.inspect(ctx, n.record.Host)
	if err := n.readyToGoDown(ctx); err != nil {
		return transition{}, err
	}
	err := n.enterStep(ctx, stepNetBooting, "booting "+n.record.Target.String()+" from the network", func(r *Record) {
		if seen.Reached && seen.BootID != "" {
			r.BootID = seen.BootID
		}
	})
	if err != nil {
		return transition{}, err
	}
	if err := n.r.o.NetBoot.Boot(ctx, n.record.Node, n.record.Target); err != nil {
		return transition{}, Failure(VerdictNetBoot, "boot %s from the network: %w", n.record.Node, err)
	}
	verdict, seen, err := n.watch(ctx, n.r.o.Timeouts.Reboot, func(_ Record, seen talos.Running) bool { return n.runsTarget(seen) })
	switch {
	case err != nil:
		return transition{}, err
	case verdict == VerdictGone:
		silence := fmt.Sprintf("it was booted from the network, but the result is %q", verdict)

		return transition{}, Failure(VerdictNetBoot, "%s: %s", addEvidence(silence, n.examineMachine(ctx)), describe(n.record, verdict, seen))
	case !n.runsTarget(seen):
		return transition{}, Failure(VerdictNetBoot, "it was booted from the network, but the result is %q: %s", verdict, describe(n.record, verdict, seen))
	}
	return n.netBooted(ctx)
}

// runsTarget says whether the node has rebooted and runs the target.
func (n *node) runsTarget(seen talos.Running) bool {
	return booted(n.record, seen) && sameVersion(seen.Version, n.record.Target)
}

// netBooted continues with the installation. The version that runs now decides which API is used.
func (n *node) netBooted(ctx context.Context) (transition, error) {
	api := n.r.o.API
	if api == "" {
		details, err := n.r.o.Talos.Details(ctx, n.record.Host)
		if err != nil {
			return transition{}, Failure(VerdictUnanswered, "read the installation details of %s: %w", n.record.Host, err)
		}
		api, _ = ChooseAPI(n.record.Target, len(details.DroppedArgs()) > 0)
	}
	return transition{
		State: lifecycle.Drained, Message: fmt.Sprintf("it runs %s from the network; its disk is unchanged", n.record.Target),
		Change: func(r *Record) { r.NetBooted, r.API = true, api },
	}, nil
}
