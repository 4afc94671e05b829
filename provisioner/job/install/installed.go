package install

import "github.com/talos-provision/provision/provisioner/cluster/observation"

// RunsInstallation reports whether the plan has seen the node run from its disk, with a config of its cluster.
func (p PlanNode) RunsInstallation() bool {
	m := p.configured
	if m == nil || m.System != observation.Configured {
		return false
	}

	return stageInstalled[m.Running.Stage] && m.Running.Install.Done()
}
