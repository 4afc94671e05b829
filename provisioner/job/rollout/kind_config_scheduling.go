package rollout

import (
	"context"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// checkScheduling makes a change of labels or taints breaking if it leaves a workload without a node. Running pods stay, so no
// probe would notice that before the next drain.
func (k configChange) checkScheduling(ctx context.Context, s Survey) []finding.Finding {
	changes := map[string]workloads.MarksChange{}

	for _, m := range s.Machines {
		if m.Kubernetes != nil && m.Held == "" && !m.Drift.NodeChange.IsEmpty() {
			changes[m.Kubernetes.Name] = m.Drift.NodeChange
		}
	}

	api := k.r.o.Kubernetes.Workloads()
	if len(changes) == 0 || api == nil {
		return nil
	}

	stranded, err := api.FindStranded(ctx, changes)
	if err != nil {
		return []finding.Finding{finding.Find(finding.CodeNotVerified, "", "it is not verified that each workload keeps a node: %v", err)}
	}

	if len(stranded) == 0 {
		return nil
	}

	for i := range s.Machines {
		if d := &s.Machines[i].Drift; !d.NodeChange.IsEmpty() {
			d.breakScheduling()
		}
	}

	f := finding.Find(finding.CodeDowntime, "", "%s", workloads.DescribeStranded(stranded))
	f.Hint = "add the new label beside the old one, or the toleration, and change the workloads first"

	return []finding.Finding{f}
}

func (d *Drift) breakScheduling() {
	d.Breaks = append(d.Breaks, workloads.BreaksScheduling)

	if d.MayBreakScheduling {
		d.Accepted = append(d.Accepted, workloads.BreaksScheduling)
	}
}
