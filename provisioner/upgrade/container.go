package upgrade

import "cmp"

// containerHints say what to do instead, where a restart of the container is not enough.
var containerHints = map[Software]string{
	SoftwareTalos: "create the container anew from the image of that version, with the same volumes; until then, leave talosVersion and the schematic as they run",
	SoftwareConfig: "take the change back; or send the output of `provision config render` with `talosctl apply-config --mode staged`, " +
		"and restart the container with its runtime, such as `docker restart`",
}

// containerFinding refuses a reboot in the plan. Talos would only refuse it after the drain (I12).
func (p planner) containerFinding(m Machine) Finding {
	f := Find(CodeContainer, m.Name, "the change needs a reboot, and a container cannot do one")
	f.Hint = cmp.Or(containerHints[p.Software], f.Hint)
	return f
}
