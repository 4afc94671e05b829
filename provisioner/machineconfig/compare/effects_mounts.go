package compare

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// mountChanged holds if a mount path goes from one kind of volume to another.
var mountChanged = &condition{"another kind of volume takes over a mount path", func(c comparison, d difference) bool {
	if len(d.Path) > 0 {
		return false
	}
	before, after := c.mounts()
	return slices.ContainsFunc(before, func(old effective.Mount) bool {
		return slices.ContainsFunc(after, func(m effective.Mount) bool {
			return m.Path == old.Path && m.Kind != old.Kind && (d.mounts(old) || d.mounts(m))
		})
	})
}}

// volumeFound holds if the node shows which device a volume has.
var volumeFound = &condition{"the node has the volume", func(c comparison, d difference) bool {
	before, _ := c.mounts()
	return d.volumeExists() && slices.ContainsFunc(before, func(m effective.Mount) bool { return d.mounts(m) && m.Device != "" })
}}

// unlessStillMounted limits a condition to changes after which a mount path may be lost, or have another device.
func unlessStillMounted(inner *condition) *condition {
	return &condition{inner.text + ", unless each mount path keeps its device", func(c comparison, d difference) bool { return inner.holds(c, d) && !c.keepsMounts(d) }}
}

// keepsMounts is false if the node's volumes do not show it (I14).
func (c comparison) keepsMounts(d difference) bool {
	before, after := c.mounts()
	before = slices.DeleteFunc(before, func(m effective.Mount) bool { return !d.mounts(m) })
	return len(before) > 0 && !slices.ContainsFunc(before, func(old effective.Mount) bool {
		return !slices.ContainsFunc(after, func(m effective.Mount) bool {
			return m.Path == old.Path && m.Device == old.Device && (old.Device != "" || old.Kind == machineconfig.MainKind && m == old)
		})
	})
}

func (c comparison) mounts() (before, after []effective.Mount) {
	hw := c.before.Of().Facts.Hardware
	before, _ = effective.Mounts(c.before.Data(), hw) // both have a canonical form, and so can be read
	after, _ = effective.Mounts(c.after.Data(), hw)
	return before, after
}

// mounts reports whether a mount is from the document of a difference, or like it from machine.disks.
func (d difference) mounts(m effective.Mount) bool {
	return m.Kind == d.Kind && (d.Kind == machineconfig.MainKind || m.Name == d.name)
}
