package machineconfig

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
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
	// Restarts is a remark such as "the container runtime restarts", if the path does not suggest it.
	Restarts string `json:"restarts,omitempty"`
	// Moved is set in the one key that stands for all settings that only move between v1alpha1 and the documents. It is their number.
	Moved int `json:"moved,omitempty"`
}

// movedPath is the Path of the key that has Moved.
const movedPath = "(the form of the config)"

// The changes of a key.
const added, changed, removed = "added", "changed", "removed"

// String returns the path and the change.
func (k Key) String() string {
	switch {
	case k.Moved == 1:
		return "1 setting moves unchanged"
	case k.Moved > 1:
		return fmt.Sprintf("%d settings move unchanged", k.Moved)
	}
	return k.Path + " " + k.Change
}

// Drift is how the config that a node runs differs from the one that it should have.
type Drift struct {
	Keys []Key
	// Refusal says why a running node must not get this config. It is empty if it may.
	Refusal string
	// Whole is the wanted config with the versions of Kubernetes that run.
	Whole Config
	// NotCompared names the documents and keys of a newer Talos that only the node has. Whole and Live keep them.
	NotCompared []string
	// Live has only those changes of Whole that need no reboot. It is empty if there are none, or if they
	// make no valid config without the others.
	Live Config
	// MTUReset is the running config with the default for each MTU that Whole no longer states, and that Talos would keep.
	// A node gets it before Live. It is empty if there is no such MTU.
	MTUReset Config
	// AddsMTU is true if Whole states the MTU of a link for which the running config states none.
	AddsMTU bool
	// NodeChange has the labels and taints of both configs.
	NodeChange workloads.MarksChange
	// Observers has the paths of the keys by what shows that they work. A key that the node ignores has none.
	Observers map[Observer][]string
	// Quick is true if there are keys, and none of them restarts anything, touches the network or needs a reboot.
	Quick bool
	// RaisesEtcdQuota is true if etcd's quota-backend-bytes grows.
	RaisesEtcdQuota bool
	// RestartsAPI is true if the pod of the API server is replaced.
	RestartsAPI bool
	// Holdings are those of Whole, if a CA, a key or a token changes. Otherwise they are nil.
	Holdings rotation.Holdings
	// BesidesSecrets is true if any other setting changes.
	BesidesSecrets bool

	compared *compared
}

// NeedsReboot reports whether any key does.
func (d Drift) NeedsReboot() bool {
	return slices.ContainsFunc(d.Keys, func(k Key) bool { return k.Reboot })
}

// NeedsVersion reports whether Config.RunningOn may spare the node a reboot.
func (d Drift) NeedsVersion() bool { return d.compared != nil && d.compared.needsVersion }

// NeedsHardware reports whether Config.RunningWith may show that a changed selector selects the same.
func (d Drift) NeedsHardware() bool { return d.compared != nil && d.compared.needsHardware }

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
		if k.Restarts != "" {
			remarks = append(remarks, k.Restarts)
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
	// implied is true if place and values are those of the canonical form, and not of the texts.
	implied bool
}

// Compare returns how the effective settings of a running config differ from the wanted ones. Comments, layout, the installer and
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
	if after, err = drift.keepUnknown(running, after); err != nil {
		return Drift{}, err
	}
	if written := differences(before, after); len(written) > 0 {
		drift.compared = &compared{running: running, wanted: wanted, written: written, key: tree(after).fingerprintKeys()[0]}
		err = drift.judge(before, after)
	}
	return drift, err
}

// keepUnknown adds to Whole what this program cannot read of the running config, and returns the documents of the result.
func (d *Drift) keepUnknown(running Config, whole []document) ([]document, error) {
	merged, kept, err := effective.KeepUnknown(running.Data(), d.Whole.Data())
	if err != nil || len(kept) == 0 {
		return whole, err
	}

	d.NotCompared = kept
	if d.Whole, err = Parse(merged); err != nil {
		return nil, err
	}

	return documentsOf(merged)
}

// judge fills in what the differences between the documents mean.
func (d *Drift) judge(before, after tree) (err error) {
	running, hw := d.compared.running, d.compared.running.of().facts.hardware
	c := comparison{needsVersion: &d.compared.needsVersion, bundle: sync.OnceValue(d.compared.wanted.sourceBundle)}
	if c.before, err = effectiveSide(running, before.parsed(), hw); err != nil {
		return fmt.Errorf("read the running machine config: %w", err)
	}
	if c.after, err = effectiveSide(d.Whole, after.parsed(), hw); err != nil {
		return fmt.Errorf("read the new machine config: %w", err)
	}
	changes := c.changesTo(c.after.form)
	x := c.explain(d.compared.written, changes)
	for i, found := range x.found {
		d.Keys = append(d.Keys, found.key(d.compared.wanted, x.verdicts[i]))
	}
	d.compared.found, d.compared.needsHardware = x.found, slices.ContainsFunc(changes, effective.Change.NeedsHardware)
	d.Observers, d.Refusal = pathsByObserver(d.Keys, x.verdicts), c.refusal(d.Keys)
	d.Quick = x.moved == 0 && !slices.ContainsFunc(x.verdicts, func(v verdict) bool { return v.slow })
	d.RaisesEtcdQuota, d.RestartsAPI = etcdQuota(c.after) > etcdQuota(c.before), changesAny(changes, apiServerKeys)
	if d.BesidesSecrets = slices.ContainsFunc(changes, func(c effective.Change) bool { return !changesTrust(c) }); slices.ContainsFunc(changes, changesTrust) {
		d.Holdings = c.after.holdings()
	}
	if x.moved > 0 {
		d.Keys = append(d.Keys, Key{Path: movedPath, Change: changed, Moved: x.moved})
		if x.movesLinks {
			d.Observers[ObserveAddresses] = append(d.Observers[ObserveAddresses], movedPath)
		}
	}
	if d.Holdings != nil && c.changesWorkerToken() {
		return nil
	}
	d.NodeChange = workloads.MarksChange{Before: c.before.readMarks(), After: c.after.readMarks()}
	d.AddsMTU = c.addsMTU()
	if d.MTUReset, err = c.resetMTUs(); err != nil {
		return err
	}
	d.Live, err = c.livePart(before, after, d.compared.written, x)
	return err
}

// changesAny reports whether a change is at, above or below one of some keys, which are written as in the table of effects.
func changesAny(changes []effective.Change, keys string) bool {
	return slices.ContainsFunc(strings.Fields(keys), func(key string) bool {
		p := placeOf(key)
		return slices.ContainsFunc(changes, effective.Place{Kind: p.kind, Path: p.path}.Overlaps)
	})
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
		found = appendDifferences(found, difference{place: place{kind: id.kind}, name: id.name, before: before.root(id), after: after[i].root})
	}
	for _, d := range before {
		if id := d.id(); after.index(id) < 0 {
			found = append(found, difference{place: place{kind: id.kind}, name: id.name, before: d.root})
		}
	}
	for _, kind := range orderedKinds {
		if !slices.Equal(before.names(kind, after), after.names(kind, before)) {
			found = append(found, difference{place: place{kind, []string{effective.Order}}, before: textNode("before"), after: textNode("after")})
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
		found = appendDifferences(found, difference{place: below, name: d.name, before: find(d.before, key), after: find(d.after, key)})
	}
	return found
}

// key describes a difference.
func (d difference) key(wanted Config, v verdict) Key {
	k := Key{Change: changed, Reboot: v.staged != nil, Effect: v.effect, Needs: v.needs, Restarts: v.restarts}
	k.Breaks = strings.Join(breakageNames(func(b *breakage) bool { return slices.Contains(v.breaks, b) }), ",")
	if d.before == nil || !d.implied && canonical(d.before) == "" {
		k.Change = added
	} else if d.after == nil || !d.implied && canonical(d.after) == "" {
		k.Change = removed
	}
	k.Path = wanted.pathOf(d)
	return k
}
