package rollout

import "cmp"

// containerFinding refuses a reboot in the plan. Talos would only refuse it after the drain (I12).
func (p planner) containerFinding(m Machine) Finding {
	f := Find(CodeContainer, m.Name, "the change needs a reboot, and a container cannot reboot")
	f.Hint = cmp.Or(p.Software.kind().InContainer, f.Hint)
	return f
}
