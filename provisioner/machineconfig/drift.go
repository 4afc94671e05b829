package machineconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"gopkg.in/yaml.v3"
)

// Key is a key that differs between two configs. It has no value, because any value may be secret (I9).
type Key struct {
	// Path is such as machine.sysctls.vm.nr_hugepages, or LinkConfig[eth0].mtu. A list is one key.
	Path string `json:"path"`
	// Change is added, changed or removed.
	Change string `json:"change"`
	// Reboot is true if the node needs a reboot for it.
	Reboot bool `json:"reboot,omitempty"`
	// Effect says when the change takes effect.
	Effect Effect `json:"effect,omitempty"`
	// Breaks names what a breaking change breaks, separated by commas, such as "endpoint,issuer".
	Breaks string `json:"breaks,omitempty"`
	// Needs is what a person must do first, such as "kubectl taint".
	Needs string `json:"needs,omitempty"`
}

// The changes of a key.
const added, changed, removed = "added", "changed", "removed"

// String returns the path and the change.
func (k Key) String() string { return k.Path + " " + k.Change }

// Drift is how the config that a node runs differs from the one that it should have.
type Drift struct {
	Keys []Key
	// Refusal says why a running node must not get this config. It is empty if it may.
	Refusal string
	// Whole is the wanted config with the versions of Kubernetes that run.
	Whole Config
	// Live has only those changes of Whole that need no reboot. It is empty if there are none, or if they
	// make no valid config without the others.
	Live Config
	// Observers has the paths of the keys by what shows that they work. A key that the node ignores has none.
	Observers map[Observer][]string
	// Quick is true if there are keys, and none of them restarts anything, touches the network or needs a reboot.
	Quick bool
	// RaisesEtcdQuota is true if etcd's quota-backend-bytes grows.
	RaisesEtcdQuota bool

	compared *compared
}

// NeedsReboot reports whether any key does.
func (d Drift) NeedsReboot() bool {
	return slices.ContainsFunc(d.Keys, func(k Key) bool { return k.Reboot })
}

// Describe returns a text for each key, with its effect unless that is immediate.
func Describe(keys []Key) []string {
	texts := make([]string, 0, len(keys))
	for _, k := range keys {
		var remarks []string
		if remark := effectRemarks[k.Effect]; remark != "" {
			remarks = append(remarks, remark+k.Breaks)
		}
		if k.Needs != "" {
			remarks = append(remarks, "needs "+k.Needs)
		}
		if k.Reboot {
			remarks = append(remarks, "needs a reboot")
		}
		if texts = append(texts, k.String()); len(remarks) > 0 {
			texts[len(texts)-1] += " (" + strings.Join(remarks, ", ") + ")"
		}
	}
	return texts
}

var effectRemarks = map[Effect]string{
	EffectPods: "only for new pods", EffectRegistration: "only when the Node registers",
	EffectManifests: "applied with the manifests", EffectUpgrade: "takes effect at the next upgrade", EffectReinstall: "needs a reinstall", EffectBreaking: "breaking: ",
}

// difference is a key with its place, and with its values in both configs.
type difference struct {
	place
	name          string // of the document
	before, after *yaml.Node
}

// Compare returns how a running config differs from the wanted one. Comments, layout, the installer and
// the versions of Kubernetes are no difference: the latter two belong to upgrades.
func Compare(running, wanted Config) (Drift, error) {
	if running.Digest() == wanted.Digest() {
		return Drift{Whole: wanted}, nil
	}
	before, err := documentsOf(running.Data())
	if err != nil {
		return Drift{}, fmt.Errorf("read the running machine config: %w", err)
	}
	after, err := documentsOf(wanted.Data())
	if err != nil {
		return Drift{}, err
	}
	drift := Drift{Whole: wanted}
	if running.ControlPlane() && wanted.ControlPlane() && running.MachineType() != wanted.MachineType() { // init is a control plane too
		tree(after).set(documentID{kind: mainKind}, []string{"machine", "type"}, textNode(running.MachineType()))
	}
	tree(after).keepInstaller(before)
	if tree(after).keepKubernetes(before); tree(after).changed() {
		if drift.Whole, err = tree(after).config(); err != nil {
			return Drift{}, err
		}
		if after, err = documentsOf(drift.Whole.Data()); err != nil {
			return Drift{}, err
		}
	}
	found := differences(before, after)
	drift.compared = &compared{running, wanted, found}
	c, verdicts := comparison{side{running, before}, side{wanted, after}}, make([]verdict, len(found))
	for i, d := range found {
		verdicts[i] = c.verdictOf(d)
		drift.Keys = append(drift.Keys, d.key(wanted, verdicts[i]))
	}
	drift.Observers = pathsByObserver(drift.Keys, verdicts)
	drift.Quick = len(verdicts) > 0 && !slices.ContainsFunc(verdicts, func(v verdict) bool { return v.slow })
	drift.RaisesEtcdQuota = etcdQuota(c.after) > etcdQuota(c.before)
	drift.Refusal = c.refusal(found, verdicts)
	drift.Live, err = livePart(drift.Whole, before, after, found, verdicts)
	return drift, err
}

// differences compares document by document. It leaves the compared ones normalized.
func differences(before, after tree) []difference {
	var found []difference
	for i, d := range after {
		id := d.id()
		j := before.index(id)
		if j >= 0 && canonical(before[j].root) == canonical(d.root) {
			continue
		}
		if j >= 0 {
			old, oldKnown := before[j].normalized()
			if next, known := d.normalized(); known && oldKnown {
				before[j], after[i] = old, next
			}
		}
		found = appendDifferences(found, difference{place{kind: id.kind}, id.name, before.root(id), after[i].root})
	}
	for _, d := range before {
		if id := d.id(); after.index(id) < 0 {
			found = append(found, difference{place{kind: id.kind}, id.name, d.root, nil})
		}
	}
	for _, kind := range orderedKinds {
		if !slices.Equal(before.names(kind, after), after.names(kind, before)) {
			found = append(found, difference{place{kind, []string{"(order)"}}, "", textNode("before"), textNode("after")})
		}
	}
	return slices.DeleteFunc(found, func(d difference) bool { return within(installerImages, d.place) })
}

// names returns the names of the documents of a kind that another config has too, in their order.
func (t tree) names(kind string, other tree) (names []string) {
	for _, d := range t {
		if d.kind == kind && other.index(d.id()) >= 0 {
			names = append(names, d.id().name)
		}
	}
	return names
}

func appendDifferences(found []difference, d difference) []difference {
	isMapping := func(n *yaml.Node) bool { return n == nil || n.Kind == yaml.MappingNode || n.ShortTag() == "!!null" }
	switch newDocument := len(d.path) == 0 && d.before == nil; {
	case canonical(d.before) == canonical(d.after):
		return found
	case newDocument, !isMapping(d.before), !isMapping(d.after):
		return append(found, d)
	}
	for _, key := range keysOf(d.before, d.after) {
		below := place{d.kind, append(slices.Clone(d.path), key)}
		found = appendDifferences(found, difference{below, d.name, find(d.before, key), find(d.after, key)})
	}
	return found
}

// key describes a difference.
func (d difference) key(wanted Config, v verdict) Key {
	k := Key{Change: changed, Reboot: v.staged != nil, Effect: v.effect, Needs: v.needs}
	k.Breaks = strings.Join(breakageNames(func(b *breakage) bool { return slices.Contains(v.breaks, b) }), ",")
	if canonical(d.before) == "" {
		k.Change = added
	} else if canonical(d.after) == "" {
		k.Change = removed
	}
	k.Path = wanted.pathOf(d)
	return k
}

// livePart returns the wanted config with the running values wherever a change needs a reboot.
func livePart(whole Config, before, after tree, found []difference, verdicts []verdict) (Config, error) {
	var later []difference
	for i, v := range verdicts {
		if v.staged != nil {
			later = append(later, difference{place: *v.staged, name: found[i].name})
		}
	}
	switch len(later) {
	case len(found):
		return Config{}, nil
	case 0:
		return whole, nil
	}
	for _, d := range later {
		id, path := d.id(), d.path
		if len(path) > 0 {
			after.set(id, path, find(before.root(id), path...))
			continue
		}
		after = slices.DeleteFunc(after, func(other document) bool { return other.id() == id })
		if i := before.index(id); i >= 0 {
			after = append(after, before[i])
		}
	}
	live, err := after.config()
	if err != nil || !live.mayBeValid() {
		return Config{}, err
	}
	return live, nil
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
