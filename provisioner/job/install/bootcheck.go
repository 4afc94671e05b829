package install

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// bootChecks has the bootCheck of each node of a plan, by its id.
type bootChecks map[string]*bootCheck

// bootCheck asks the BMC of a node what speaks against a boot from the network (I12). Only the finished
// plan knows which nodes boot, and a second session would take as long as the first. So the session that
// identifies a machine also checks it, unless something shows by then that it will not boot.
type bootCheck struct {
	bmcs      power.BMCs
	known     *machines.Known
	reinstall bool
	answers   atomic.Bool // a Talos answers at the node's ip

	skipped  bool // the BMC could have been asked, and was not
	findings []bmc.Finding
	// faults is for a node that does not boot. Otherwise the findings have them.
	faults string
}

// identify is the observation.Identify of a plan.
func (b *bootCheck) identify(ctx context.Context, n inventory.Node) (bmc.Identity, error) {
	return b.ask(ctx, n, func(id bmc.Identity) bool {
		machine := b.known.Find(n, id.Facts)
		return machine.Hold == nil && (b.reinstall || machine.Installed() == "" && !b.answers.Load())
	})
}

func (b *bootCheck) ask(ctx context.Context, n inventory.Node, boots func(bmc.Identity) bool) (bmc.Identity, error) {
	s, err := b.bmcs.Open(ctx, n)
	if err != nil {
		return bmc.Identity{}, err
	}
	if checker := s.BootChecker(); checker != nil {
		if b.skipped = !boots(s.Identity); !b.skipped {
			b.findings = checker.CheckBoot(ctx, bootKind(n), n.SecureBoot)
		}
	}
	b.faults = s.ExamineBriefly(ctx, bmcreport.TopicFaults).DescribeFaults() // a healthy machine costs no request
	return s.Identity, s.Close(ctx)
}

// warnOfUpdate is for the reinstallation of a silent machine, which may only be busy, and come back by itself.
func (b *bootCheck) warnOfUpdate(ctx context.Context, p PlanNode) []string {
	if !p.Reinstall || p.Manual || p.Power != string(bmc.On) || b.answers.Load() {
		return nil
	}

	reading, _ := b.bmcs.Examine(ctx, p.node, bmcreport.Ask(bmcreport.TopicUpdate)) // the job asks again before it cuts the power
	if reading.Update == "" {
		return nil
	}

	return []string{reading.DescribeActivity() + "; its reinstallation waits for the end of that, and leaves it alone if it boots then"}
}

// apply stops a node whose boot is certain to fail, and adds the other findings as warnings.
func (checks bootChecks) apply(ctx context.Context, p PlanNode) PlanNode {
	b := checks[p.node.ID()]
	if b == nil {
		return p
	}
	if p.Action != api.ActionInstall {
		if b.faults != "" {
			p.Warnings = append(p.Warnings, b.faults+"; "+bmcreport.Remedy)
		}
		return p
	}
	if b.skipped {
		_, _ = b.ask(ctx, p.node, func(bmc.Identity) bool { return true }) // what cannot be read is no obstacle
	}
	p.Warnings = append(p.Warnings, b.warnOfUpdate(ctx, p)...)
	var reasons, remedies []string
	for _, f := range b.findings {
		if f.Certain {
			reasons, remedies = append(reasons, f.Text), append(remedies, f.Remedy)
		} else {
			p.Warnings = append(p.Warnings, f.String())
		}
	}
	if reasons == nil {
		return p
	}
	f := failed(api.CauseCannotBoot, "%s", strings.Join(reasons, "; "))
	f.Hint = strings.Join(slices.Compact(remedies), "; ")
	p.Destroys, p.MayBeInUse, p.unknown = nil, false, false
	return p.refuse(f)
}
