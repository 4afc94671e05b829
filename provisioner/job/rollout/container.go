package rollout

import (
	"cmp"

	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// containerFinding refuses a reboot in the plan. Talos would only refuse it after the drain (I12).
func (p planner) containerFinding(m Machine) finding.Finding {
	f := finding.Find(finding.CodeContainer, m.Name, "the change needs a reboot, and a container cannot reboot")
	f.Hint = cmp.Or(p.Software.kind().InContainer, f.Hint)
	return f
}
