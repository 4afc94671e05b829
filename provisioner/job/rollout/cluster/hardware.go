package cluster

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

const (
	// hardwareTimeout is for all BMCs together, because a plan must not wait long for what it can do without.
	hardwareTimeout  = 15 * time.Second
	parallelReadings = 64
)

// chooseTopics leaves the BIOS settings to the rollouts that have the flag --powercycle, which alone applies them.
func (u *Upgrade) chooseTopics() []bmcreport.Topic {
	topics := []bmcreport.Topic{bmcreport.TopicFaults}
	if u.Software == rollout.SoftwareReboot || u.kind().Version == kinds.TalosVersion {
		topics = append(topics, bmcreport.TopicSettings)
	}

	return topics
}

// addHardwareNotes tells what the nodes of a plan will meet in their reboots. None of it blocks them.
func (u *Upgrade) addHardwareNotes(ctx context.Context, plan *rollout.Plan, powerCycles bool) {
	if u.NoBMC {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, hardwareTimeout)
	defer cancel()

	var group errgroup.Group
	group.SetLimit(parallelReadings)

	for i := range plan.Nodes {
		p := &plan.Nodes[i]

		n, err := u.Live.Node(p.Node)
		reboots := p.Action == rollout.ActionUpgrade && len(p.Stops) > 0
		if err != nil || !reboots || n.BMC.Address == "" {
			continue
		}

		group.Go(func() error {
			reading, _ := u.Live.BMCs().Examine(ctx, n, bmcreport.Ask(u.chooseTopics()...)) // the rollout does not need the BMC

			for _, f := range listHardwareNotes(p.Node, reading, powerCycles) {
				p.Findings = append(p.Findings, f.About(plan.Cluster, p.Host))
			}

			return nil
		})
	}

	_ = group.Wait() // the functions return no errors
}

func listHardwareNotes(node string, reading bmcreport.Reading, powerCycles bool) (notes []finding.Finding) {
	if faults := reading.DescribeFaults(); faults != "" {
		notes = append(notes, finding.Find(finding.CodeHardwareFault, node, "%s", faults))
	}

	if settings := reading.DescribeSettings(); settings != "" {
		f := finding.Find(finding.CodeBIOSPending, node, "%s", settings)
		if powerCycles {
			f.Hint = "this reboot applies them, so its POST may take longer"
		}

		notes = append(notes, f)
	}

	return notes
}
