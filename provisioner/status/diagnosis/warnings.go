package diagnosis

import (
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
)

// This file has the causes that lie in the machines of nodes that work. A node may have several.

// warnings are in the order of their urgency. The Detail of each node is the text of its finding.
var warnings = []struct {
	code     string
	cause    causes.Cause
	describe func(examination, []Node) Diagnosis
}{
	{api.IssueVolumeFailed, causes.VolumeFailed, examination.warnOfVolume},
	{api.IssueBMCKey, causes.BMCKey, examination.warnOfKey},
	{api.IssueBMCLogin, causes.BMCLogin, examination.warnOfLogin},
}

// DiagnoseWarnings returns the causes among the findings of a verdict that leave their nodes healthy.
func DiagnoseWarnings(f Facts, findings []api.HealthIssue) (all []Diagnosis) {
	for _, w := range warnings {
		var nodes []Node

		for _, issue := range findings {
			if issue.Code == w.code {
				nodes = append(nodes, Node{Name: issue.Node, Detail: issue.Text})
			}
		}

		if len(nodes) == 0 {
			continue
		}

		evidence := quoteNodes(nodes, func(n Node) []string { return []string{n.Detail} })
		nodes = slices.CompactFunc(nodes, func(a, b Node) bool { return a.Name == b.Name }) // a node may lack several volumes

		d := w.describe(examine(f), nodes)
		d.Cause = w.cause
		d.Nodes = listNames(nodes)
		d.Evidence = append(evidence, d.Evidence...)
		all = append(all, d)
	}

	return all
}

const whenBMCsAreNeeded = "An outage or a reinstallation will need the BMC."

func (e examination) warnOfVolume(nodes []Node) Diagnosis {
	return Diagnosis{
		Summary:  say(nodes, "has a volume that has failed", "have volumes that have failed"),
		Evidence: []string{"Pods that use it cannot start."},
		Next:     e.replaceDisk(),
		Instead:  []advice.Step{e.correctDisk(nodes, "correct the diskSelector of that volume")},
	}
}

func (e examination) warnOfKey(nodes []Node) Diagnosis {
	return Diagnosis{
		Summary:  choose(nodes, "the BMC of "+fold(nodes)+" has an unknown key", "the BMCs of "+fold(nodes)+" have unknown keys"),
		Evidence: []string{whyKeysChange, whenBMCsAreNeeded},
		Next:     advice.PinKeys(e.Cluster, listNames(nodes)...).Run(),
	}
}

func (e examination) warnOfLogin(nodes []Node) Diagnosis {
	return Diagnosis{
		Summary:  choose(nodes, "the BMC of "+fold(nodes)+" rejects the password", "the BMCs of "+fold(nodes)+" reject the password"),
		Evidence: []string{whenLoginsRepeat, whenBMCsAreNeeded},
		Next:     e.correctLogin(),
		Instead:  []advice.Step{e.retryLogin(nodes)},
	}
}
