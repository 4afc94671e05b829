package machineconfig

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/talos-provision/provision/inventory"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// livePart returns the wanted config with the running values wherever a change needs a reboot. before and after are
// the documents as they are written.
func (c comparison) livePart(before, after tree, written []difference, x explanation) (Config, error) {
	switch {
	case len(x.staged) == len(written):
		return Config{}, nil
	case !slices.ContainsFunc(x.verdicts, func(v verdict) bool { return v.staged != nil }):
		return c.after.Config, nil
	}
	for _, d := range x.staged {
		id := d.id()
		if len(d.path) > 0 {
			after.set(id, d.path, find(before.root(id), d.path...))
			continue
		}
		after = slices.DeleteFunc(after, func(other document) bool { return other.id() == id })
		if i := before.index(id); i >= 0 {
			after = append(after, before[i])
		}
	}
	live, err := after.config()
	if err != nil || !live.mayBeValid() || !c.changesOnly(live, x.live) || c.addsFault(live) {
		return Config{}, err
	}
	return live, nil
}

// changesOnly reports whether a config differs from the running one in no other settings. Half of a move may imply some.
func (c comparison) changesOnly(config Config, allowed []effective.Change) bool {
	form, err := effective.Of(config.Data(), c.before.of().facts.hardware)
	return err == nil && !slices.ContainsFunc(c.changesTo(form), func(found effective.Change) bool {
		return !slices.ContainsFunc(allowed, func(a effective.Change) bool {
			return a.String() == found.String() && canonical(a.After) == canonical(found.After)
		})
	})
}

// addsFault reports whether a config has an error that neither the running nor the wanted one has. Half of a move may
// lack a document that Talos does not insist on, and without which it stops a service.
func (c comparison) addsFault(config Config) bool {
	node := inventory.Node{TalosVersion: c.before.of().facts.observedVersion}
	known := slices.Concat(c.before.checked(node).listErrors(), c.after.checked(node).listErrors())

	return slices.ContainsFunc(config.checked(node).listErrors(), func(found cause) bool { return !slices.Contains(known, found) })
}

// mayBeValid is false if the library knows the whole config, and refuses it.
func (c Config) mayBeValid() bool {
	provider, err := configloader.NewFromBytes(c.Data())
	if err != nil {
		return true
	}
	_, err = provider.ValidateAsClient(metal{}, withoutVersions)
	return err == nil
}
