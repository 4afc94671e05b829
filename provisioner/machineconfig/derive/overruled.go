package derive

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// markIdle marks each elected value that has no effect on any of the nodes that have it.
func (all *votes) markIdle(elected []vote) {
	voters := map[[2]string][]vote{}
	for _, v := range all.order {
		voters[v.id()] = append(voters[v.id()], v)
	}
	for i, v := range elected {
		e := v.edits[0]
		elected[i].idle = !v.network && e.Value != nil && !e.Remove && !hasImage(e) && !slices.ContainsFunc(machineconfig.InstallerImages, e.Contains) &&
			!slices.ContainsFunc(voters[v.id()], func(o vote) bool { return o.hasEffectOn(o.running) })
	}
}

// withoutOverruled removes the votes for an idle value that could have an effect on a new node, such as the disk beside a
// diskSelector. It stays with its nodes. One that restates a default, or that a shared value switches off, means the
// same to every node, unless it has the node's name.
func (d *deriver) withoutOverruled(earlier, elected []vote) ([]vote, error) {
	if err := d.use(slices.Concat(earlier, elected)); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(elected, func(v vote) bool {
		return v.idle && (v.values.named || v.namesHardware() || slices.ContainsFunc([]string{"controlplane", "worker"}, func(role string) bool {
			n := d.newNode(role)
			if !slices.Contains(machineconfig.LayersOf(n), v.folder) {
				return false
			}
			c, err := d.generate(n, d.Files)
			return err != nil || v.hasEffectOn(c)
		}))
	}), nil
}

// hasEffectOn reports whether a config would mean something else without the unit's edit. In doubt it does (I14).
func (u unit) hasEffectOn(c machineconfig.Config) bool {
	documents, err := machineconfig.DocumentsOf(c.Data())
	if err != nil {
		return true
	}
	without, err := undo(machineconfig.Tree(documents), u.edits[0], u.replaces).Config()
	before, errBefore := effective.Of(without.Data(), effective.Hardware{})
	after, errAfter := effective.Of(c.Data(), effective.Hardware{})
	return err != nil || errBefore != nil || errAfter != nil || len(effective.Diff(before, after)) > 0
}

// undo puts back what an edit has replaced, which may be nil.
func undo(t machineconfig.Tree, e machineconfig.Edit, replaced *yaml.Node) machineconfig.Tree {
	if len(e.Path) > 0 {
		t.Set(e.ID(), e.Path, replaced)
		return t
	}
	t = slices.DeleteFunc(t, func(d machineconfig.Document) bool { return d.ID() == e.ID() })
	if replaced != nil {
		t = append(t, machineconfig.Document{Kind: e.Kind, Root: replaced})
	}
	return t
}
