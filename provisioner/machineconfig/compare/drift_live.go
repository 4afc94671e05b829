package compare

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// livePart returns the wanted config with the running values wherever a change needs a reboot. before and after are
// the documents as they are written.
func (c comparison) livePart(before, after machineconfig.Tree, written []difference, x explanation) (machineconfig.Config, error) {
	switch {
	case len(x.staged) == len(written):
		return machineconfig.Config{}, nil
	case !slices.ContainsFunc(x.verdicts, func(v verdict) bool { return v.staged != nil }):
		return c.after.Config, nil
	}
	for _, d := range x.staged {
		id := d.id()
		if len(d.Path) > 0 {
			after.Set(id, d.Path, machineconfig.Find(before.Root(id), d.Path...))
			continue
		}
		after = slices.DeleteFunc(after, func(other machineconfig.Document) bool { return other.ID() == id })
		if i := before.Index(id); i >= 0 {
			after = append(after, before[i])
		}
	}
	live, err := after.Config()
	if err != nil || !MayBeValid(live) || !c.changesOnly(live, x.live) || c.addsFault(live) {
		return machineconfig.Config{}, err
	}
	return live, nil
}

// changesOnly reports whether a config differs from the running one in no other settings. Half of a move may imply some.
func (c comparison) changesOnly(config machineconfig.Config, allowed []effective.Change) bool {
	form, err := effective.Of(config.Data(), c.before.Of().Facts.Hardware)
	return err == nil && !slices.ContainsFunc(c.changesTo(form), func(found effective.Change) bool {
		return !slices.ContainsFunc(allowed, func(a effective.Change) bool {
			return a.String() == found.String() && machineconfig.Canonical(a.After) == machineconfig.Canonical(found.After)
		})
	})
}

// addsFault reports whether a config has an error that neither the running nor the wanted one has. Half of a move may
// lack a document that Talos does not insist on, and without which it stops a service.
func (c comparison) addsFault(config machineconfig.Config) bool {
	node := inventory.Node{TalosVersion: c.before.Of().Facts.ObservedVersion}
	known := slices.Concat(c.before.Checked(node).ListErrors(), c.after.Checked(node).ListErrors())

	return slices.ContainsFunc(config.Checked(node).ListErrors(), func(found machineconfig.Cause) bool { return !slices.Contains(known, found) })
}

// MayBeValid is false if the library knows the whole config, and refuses it.
func MayBeValid(c machineconfig.Config) bool {
	provider, err := configloader.NewFromBytes(c.Data())
	if err != nil {
		return true
	}
	_, err = provider.ValidateAsClient(machineconfig.Metal{}, machineconfig.WithoutVersions)
	return err == nil
}
