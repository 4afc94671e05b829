package compare

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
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
	Whole machineconfig.Config
	// NotCompared names the documents and keys of a newer Talos that only the node has. Whole and Live keep them.
	NotCompared []string
	// Live has only those changes of Whole that need no reboot. It is empty if there are none, or if they
	// make no valid config without the others.
	Live machineconfig.Config
	// MTUReset is the running config with the default for each MTU that Whole no longer states, and that Talos would keep.
	// A node gets it before Live. It is empty if there is no such MTU.
	MTUReset machineconfig.Config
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
	machineconfig.Place
	name          string // of the document
	before, after *yaml.Node
	// implied is true if place and values are those of the canonical form, and not of the texts.
	implied bool
}

// Configs returns how the effective settings of a running config differ from the wanted ones. Comments, layout, the installer and
// the versions of Kubernetes are no difference: the latter two belong to upgrades.
func Configs(running, wanted machineconfig.Config) (Drift, error) {
	if running.Digest() == wanted.Digest() {
		return Drift{Whole: wanted}, nil
	}
	before, err := machineconfig.DocumentsOf(running.Data())
	if err != nil {
		return Drift{}, fmt.Errorf("read the running machine config: %w", err)
	}
	after, err := machineconfig.DocumentsOf(wanted.Data())
	if err != nil {
		return Drift{}, err
	}
	drift := Drift{Whole: wanted}
	if running.ControlPlane() && wanted.ControlPlane() && running.MachineType() != wanted.MachineType() { // init is a control plane too
		machineconfig.Tree(after).Set(machineconfig.DocumentID{Kind: machineconfig.MainKind}, []string{"machine", "type"}, machineconfig.TextNode(running.MachineType()))
	}
	keepInstaller(machineconfig.Tree(after), before)
	if keepKubernetes(machineconfig.Tree(after), before); withChange(machineconfig.Tree(after)) {
		if drift.Whole, err = machineconfig.Tree(after).Config(); err != nil {
			return Drift{}, err
		}
		if after, err = machineconfig.DocumentsOf(drift.Whole.Data()); err != nil {
			return Drift{}, err
		}
	}
	if after, err = drift.keepUnknown(running, after); err != nil {
		return Drift{}, err
	}
	if written := differences(before, after); len(written) > 0 {
		drift.compared = &compared{running: running, wanted: wanted, written: written, key: fingerprintKeysOf(machineconfig.Tree(after))[0]}
		err = drift.judge(before, after)
	}
	return drift, err
}

// keepUnknown adds to Whole what this program cannot read of the running config, and returns the documents of the result.
func (d *Drift) keepUnknown(running machineconfig.Config, whole []machineconfig.Document) ([]machineconfig.Document, error) {
	merged, kept, err := effective.KeepUnknown(running.Data(), d.Whole.Data())
	if err != nil || len(kept) == 0 {
		return whole, err
	}

	d.NotCompared = kept
	if d.Whole, err = machineconfig.Parse(merged); err != nil {
		return nil, err
	}

	return machineconfig.DocumentsOf(merged)
}

// judge fills in what the differences between the documents mean.
func (d *Drift) judge(before, after machineconfig.Tree) (err error) {
	running, hw := d.compared.running, d.compared.running.Of().Facts.Hardware
	c := comparison{needsVersion: &d.compared.needsVersion, bundle: sync.OnceValue(d.compared.wanted.SourceBundle)}
	if c.before, err = machineconfig.EffectiveSide(running, before.Parsed(), hw); err != nil {
		return fmt.Errorf("read the running machine config: %w", err)
	}
	if c.after, err = machineconfig.EffectiveSide(d.Whole, after.Parsed(), hw); err != nil {
		return fmt.Errorf("read the new machine config: %w", err)
	}
	changes := c.changesTo(c.after.Form)
	x := c.explain(d.compared.written, changes)
	for i, found := range x.found {
		d.Keys = append(d.Keys, found.key(d.compared.wanted, x.verdicts[i]))
	}
	d.compared.found, d.compared.needsHardware = x.found, slices.ContainsFunc(changes, effective.Change.NeedsHardware)
	d.Observers, d.Refusal = pathsByObserver(d.Keys, x.verdicts), c.refusal(d.Keys)
	d.Quick = x.moved == 0 && !slices.ContainsFunc(x.verdicts, func(v verdict) bool { return v.slow })
	d.RaisesEtcdQuota, d.RestartsAPI = etcdQuota(c.after) > etcdQuota(c.before), changesAny(changes, apiServerKeys)
	if d.BesidesSecrets = slices.ContainsFunc(changes, func(c effective.Change) bool { return !changesTrust(c) }); slices.ContainsFunc(changes, changesTrust) {
		d.Holdings = c.after.Holdings()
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
	d.NodeChange = workloads.MarksChange{Before: readMarks(c.before.Tree), After: readMarks(c.after.Tree)}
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
		p := machineconfig.PlaceOf(key)
		return slices.ContainsFunc(changes, effective.Place{Kind: p.Kind, Path: p.Path}.Overlaps)
	})
}

// differences compares document by document. It leaves the compared ones normalized.
func differences(before, after machineconfig.Tree) []difference {
	var found []difference
	for i, d := range after {
		id := d.ID()
		j := before.Index(id)
		if j >= 0 && machineconfig.Canonical(before[j].Root) == machineconfig.Canonical(d.Root) {
			continue
		}
		if j >= 0 {
			old, oldKnown := before[j].Normalized()
			if next, known := d.Normalized(); known && oldKnown {
				before[j], after[i] = old, next
			}
		}
		found = appendDifferences(found, difference{Place: machineconfig.Place{Kind: id.Kind}, name: id.Name, before: before.Root(id), after: after[i].Root})
	}
	for _, d := range before {
		if id := d.ID(); after.Index(id) < 0 {
			found = append(found, difference{Place: machineconfig.Place{Kind: id.Kind}, name: id.Name, before: d.Root})
		}
	}
	for _, kind := range OrderedKinds {
		if !slices.Equal(Names(before, kind, after), Names(after, kind, before)) {
			found = append(found, difference{
				Place: machineconfig.Place{Kind: kind, Path: []string{effective.Order}}, before: machineconfig.TextNode("before"), after: machineconfig.TextNode("after"),
			})
		}
	}
	return slices.DeleteFunc(found, func(d difference) bool { return machineconfig.Within(machineconfig.InstallerImages, d.Place) })
}

// Names returns the names of the documents of a kind that another config has too, in their order.
func Names(t machineconfig.Tree, kind string, other machineconfig.Tree) (names []string) {
	for _, d := range t {
		if d.Kind == kind && other.Index(d.ID()) >= 0 {
			names = append(names, d.ID().Name)
		}
	}
	return names
}

func appendDifferences(found []difference, d difference) []difference {
	isMapping := func(n *yaml.Node) bool { return n == nil || n.Kind == yaml.MappingNode || n.ShortTag() == "!!null" }
	switch newDocument := len(d.Path) == 0 && d.before == nil; {
	case machineconfig.Canonical(d.before) == machineconfig.Canonical(d.after):
		return found
	case newDocument, !isMapping(d.before), !isMapping(d.after):
		return append(found, d)
	}
	for _, key := range machineconfig.KeysOf(d.before, d.after) {
		below := machineconfig.Place{Kind: d.Kind, Path: append(slices.Clone(d.Path), key)}
		found = appendDifferences(found, difference{Place: below, name: d.name, before: machineconfig.Find(d.before, key), after: machineconfig.Find(d.after, key)})
	}
	return found
}

// key describes a difference.
func (d difference) key(wanted machineconfig.Config, v verdict) Key {
	k := Key{Change: changed, Reboot: v.staged != nil, Effect: v.effect, Needs: v.needs, Restarts: v.restarts}
	k.Breaks = strings.Join(breakageNames(func(b *breakage) bool { return slices.Contains(v.breaks, b) }), ",")
	if d.before == nil || !d.implied && machineconfig.Canonical(d.before) == "" {
		k.Change = added
	} else if d.after == nil || !d.implied && machineconfig.Canonical(d.after) == "" {
		k.Change = removed
	}
	k.Path = pathOf(wanted, d)
	return k
}

func withChange(t machineconfig.Tree) bool {
	return slices.ContainsFunc(t, func(d machineconfig.Document) bool { return d.Content == nil })
}

// keepKubernetes gives the images the versions that run, because only an upgrade may change them.
func keepKubernetes(t machineconfig.Tree, running machineconfig.Tree) {
	for _, places := range machineconfig.ComponentImages {
		runs, _ := running.Image(places)
		image, p := t.Image(places)
		version, old := talos.ImageVersion(runs), talos.ImageVersion(image)
		switch id := (machineconfig.DocumentID{Kind: p.Kind}); {
		case version == old:
		case runs == "" && p.Kind != machineconfig.MainKind && running.Index(id) < 0: // the component is new on this node
		case runs == "":
			t.Set(id, p.Path, nil) // the node's Talos has chosen the version
		case old == "" || version == "" || strings.Contains(image+runs, "@"):
			t.Set(id, p.Path, machineconfig.TextNode(runs))
		default:
			t.Set(id, p.Path, machineconfig.TextNode(machineconfig.WithTag(image, old, version)))
		}
	}
}

// keepInstaller gives the config the installer that the running one names. A diff leaves the installer out, so a change of
// the config must not send another one (I16).
func keepInstaller(t machineconfig.Tree, running machineconfig.Tree) {
	runs, _ := running.Image(machineconfig.InstallerImages)
	image, p := t.Image(machineconfig.InstallerImages)
	id := machineconfig.DocumentID{Kind: p.Kind}
	switch {
	case runs == image, p.Kind == machineconfig.MainKind && machineconfig.Find(t.Root(id), "machine", "install") == nil:
	case runs != "":
		t.Set(id, p.Path, machineconfig.TextNode(runs))
	case running.Index(id) >= 0:
		t.Set(id, p.Path, nil)
	}
}
