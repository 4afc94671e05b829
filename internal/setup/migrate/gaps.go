package migrate

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/config/canonical"
	"github.com/talos-provision/provision/internal/config/patches"
	"github.com/talos-provision/provision/inventory"
)

// edit is a step of a patch that gives a setting its old value.
type edit struct {
	kind, name string
	path       []string
	value      *yaml.Node
	// alone means that it cannot share a document with other edits, because their order matters.
	alone bool
}

func (e edit) document(content *yaml.Node) string {
	root := mapping()
	if e.kind != canonical.Legacy {
		root = mapping(scalar("apiVersion"), scalar("v1alpha1"), scalar("kind"), scalar(e.kind))
	}
	if e.name != "" {
		root.Content = append(root.Content, scalar("name"), scalar(e.name))
	}
	return encode(merged(root, content))
}

// newDefaults say what each default of the new contract does, by the setting that an early edit switches off.
var newDefaults = map[string]string{
	"SecurityProfileConfig":               "workload isolation, with which the kubelet cannot use in-tree iSCSI volumes",
	"FilesystemTrimConfig":                "a weekly trim of the file systems",
	"VolumeConfig.mount":                  "secure mount options for /var",
	"KubeAPIServerConfig.startupProbes":   "probes of the API server, which need the default of " + authenticationKind,
	authenticationKind + ".configuration": "anonymous access to the API server's health endpoints",
	encryptionKind + ".config":            "the rejection of unencrypted Secrets in etcd; rewrite all Secrets first",
}

func effectOf(edits []edit) string {
	e := edits[0]
	return newDefaults[strings.Join(append([]string{e.kind}, e.path[:min(1, len(e.path))]...), ".")]
}

// replaced has the values that a patch replaces as a whole (merge:"replace" in Talos' types).
var replaced = map[string][]string{
	authenticationKind: {"configuration"}, "KubeAuditPolicyConfig": {"configuration"}, "KubeCredentialProviderConfig": {"configuration"},
	"CRIBaseRuntimeSpecConfig": {"overrides"}, "ResolverConfig": {"searchDomains", "domains"},
}

const (
	earlyHeading = "# Contract " + Contract + " generates other defaults than this cluster had. These documents keep the old behaviour.\n"
	lateHeading  = "# v1alpha1 implied these values, or merged them from several patches. Documents do not, so they are written out.\n"
)

// closeGaps adds patches that give the settings their old values, and reports whether there are any. The early ones precede
// the operator's patches, and undo what the generator has changed. The others follow them.
func (a *attempt) closeGaps(early bool) (closed bool, err error) {
	type gap struct {
		edits []edit
		nodes []*node
	}
	var texts []string
	gaps := map[string]*gap{}
	for _, o := range a.outcomes {
		generator, err := a.generatorChanges(o.node)
		if err != nil {
			return false, err
		}
		for _, edits := range a.editsOf(o, early, generator) {
			text := documentsOf(edits)
			if gaps[text] == nil {
				gaps[text], texts = &gap{edits: edits}, append(texts, text)
			}
			gaps[text].nodes = append(gaps[text].nodes, o.node)
		}
	}
	for _, text := range texts {
		closed = a.place(gaps[text].edits, gaps[text].nodes, early) || closed
	}
	return closed, nil
}

// generatorDiff has the generated settings before a migration, and how they change.
type generatorDiff struct {
	before  canonical.Form
	changes []canonical.Change
}

// generatorChanges returns what the contract changes for a node without patches of the operator.
func (a *attempt) generatorChanges(n *node) (generatorDiff, error) {
	next := a.migrated(n)
	key := fmt.Sprint(n.MachineType(), n.VersionContract, n.LegacySections, next.LegacySections, n.InstallDisk+n.InstallDiskModel == "")
	if changes, known := a.generator[key]; known {
		return changes, nil
	}
	var forms [2]canonical.Form
	for i, version := range []inventory.Node{n.Node, next} {
		config, _, err := a.source.PreviewPatches(version, nil)
		if err == nil {
			forms[i], err = canonical.Of(config.Data(), canonical.Hardware{})
		}
		if err != nil {
			return generatorDiff{}, err
		}
	}
	a.generator[key] = generatorDiff{forms[0], canonical.Diff(forms[0], forms[1])}
	return a.generator[key], nil
}

// editsOf returns the edits for each document of a node that has changed.
func (a *attempt) editsOf(o outcome, early bool, generator generatorDiff) (all [][]edit) {
	for _, c := range o.changes {
		var edits []edit
		g := slices.IndexFunc(generator.changes, func(g canonical.Change) bool { return g.String() == c.String() })
		byGenerator := early && g >= 0
		switch {
		case c.Kind == authorizerKind && early:
			edits = orderAuthorizers(o.node.form)
		case c.Kind == encryptionKind && byGenerator:
			edits = allowPlaintext(c)
		case byGenerator && a.canWrite(c):
			edits = restore(generator.changes[g], generator.before)
		case !early && a.canWrite(c):
			edits = restore(c, o.node.form)
		}
		if a.kept.has(c.Kind) {
			edits = asKeys(edits)
		}
		if len(edits) == 0 || !byGenerator && slices.ContainsFunc(edits, func(e edit) bool { return !a.isPublic(e) }) {
			continue
		}
		i := slices.IndexFunc(all, func(known []edit) bool { // a new default has a document to itself, so that it can be removed
			return known[0].kind == edits[0].kind && known[0].name == edits[0].name && effectOf(known) == effectOf(edits)
		})
		if i < 0 {
			all = append(all, edits)
		} else if !strings.Contains(documentsOf(all[i]), documentsOf(edits)) {
			all[i] = append(all[i], edits...)
		}
	}
	return all
}

// canWrite reports whether a patch of ours should give a setting its old value. Otherwise its section had better stay.
func (a *attempt) canWrite(c canonical.Change) bool {
	if c.Kind == canonical.Legacy {
		return slices.ContainsFunc(patches.Conflicts(), func(row patches.Conflict) bool { return row.Covers(c.String()) && a.kept.has(row.Kind) })
	}
	switch i := slices.IndexFunc(patches.Conflicts(), func(row patches.Conflict) bool { return row.Kind == c.Kind }); {
	case strings.Contains(c.String(), "("), slices.Contains([]string{installKind, authorizerKind, "KubeProxyConfig"}, c.Kind):
		return false
	case i >= 0:
		return !patches.Conflicts()[i].HasSecret() || c.Kind == "KubeServiceAccountConfig" && slices.Equal(c.Path, []string{"issuer", "issuerURL"})
	}
	return effectOf([]edit{{kind: c.Kind, path: c.Path}}) != ""
}

// restore returns the edits that undo a change.
func restore(c canonical.Change, old canonical.Form) []edit {
	e := edit{kind: c.Kind, name: c.Name, path: c.Path, value: c.Before}
	removal := edit{kind: c.Kind, name: c.Name, path: c.Path, value: deletion(), alone: true}
	whole := replaced[c.Kind]
	switch value := valueAt(old.Find(c.Kind, c.Name), whole...); {
	case len(whole) > 0 && len(c.Path) >= len(whole) && slices.Equal(c.Path[:len(whole)], whole) && value != nil:
		e.path, e.value = whole, value
	case c.Before == nil:
		removal.alone = len(c.Path) == 0
		return []edit{removal}
	case c.After != nil && c.After.Kind == yaml.SequenceNode: // a patch appends to it
		e.alone = true
		return []edit{removal, e}
	}
	return []edit{e}
}

// asKeys returns the edits for a section that stays in v1alpha1, or none if it has no keys for them.
func asKeys(edits []edit) (legacy []edit) {
	for _, e := range edits {
		root := merged(mapping(scalar("kind"), scalar(e.kind)), nest(e.path, e.value))
		r := patches.ToLegacy([]*yaml.Node{root}, func(string, []string, *yaml.Node) bool { return true })
		if len(r.Notes) > 0 || r.Text == "" || e.name != "" {
			return nil
		}
		legacy = append(legacy, edit{kind: canonical.Legacy, value: legacyRoots([]byte(r.Text))[0], alone: true})
	}
	return legacy
}

// orderAuthorizers replaces the generated authorizers with the old ones, in their order. Later patches fill the webhooks in.
func orderAuthorizers(old canonical.Form) []edit {
	edits := []edit{{kind: authorizerKind, name: "node", value: deletion(), alone: true}, {kind: authorizerKind, name: "rbac", value: deletion(), alone: true}}
	for _, d := range old {
		if kind := valueAt(d.Root, "type"); d.Kind == authorizerKind && kind != nil {
			edits = append(edits, edit{kind: authorizerKind, name: d.Name, path: []string{"type"}, value: kind, alone: true})
		}
	}
	return edits
}

// allowPlaintext adds the provider identity, which v1alpha1 implies. The API server appends the providers of a second entry for
// the same resource, so the patch needs no key.
func allowPlaintext(c canonical.Change) []edit {
	var entries yaml.Node
	if c.Before == nil || !strings.Contains(encode(c.Before), "identity:") || yaml.Unmarshal([]byte("[{resources: [secrets], providers: [identity: {}]}]"), &entries) != nil {
		return nil
	}
	return []edit{{kind: encryptionKind, path: []string{"config", "resources"}, value: entries.Content[0]}}
}

func documentsOf(edits []edit) string {
	var documents []string
	var shared *yaml.Node
	for _, e := range edits {
		if e.alone {
			documents = append(documents, e.document(nest(e.path, e.value)))
		} else {
			shared = merged(shared, nest(e.path, e.value))
		}
	}
	if shared != nil {
		documents = append(documents, edits[0].document(shared))
	}
	return strings.Join(documents, "---\n")
}

// place adds documents to the layers that only some nodes read, and reports whether there are such layers.
func (a *attempt) place(edits []edit, nodes []*node, early bool) bool {
	text, kind := documentsOf(edits), edits[0].kind
	if len(a.outcomes) < len(a.nodes) { // only one node is tried, so it stands for all that read the same folders
		nodes = a.nodes
	}
	forAnyRole := slices.ContainsFunc(nodes, (*node).isWorker) || !strings.HasPrefix(kind, "Kube") && !strings.HasPrefix(text, "cluster:")
	folders, ok := a.cover(nodes, func(n *node, i int, s *slot) bool {
		return (forAnyRole || !s.anyRole) && (early || !slices.ContainsFunc(n.slots[i+1:], func(later *slot) bool { return a.mentions(later, kind) }))
	})
	for _, folder := range folders {
		path, heading, comment := filepath.Join(folder, lastPrefix+contractName), lateHeading, ""
		if early {
			path, heading = filepath.Join(folder, firstPrefix(folder)+contractName), earlyHeading
		}
		if effect := effectOf(edits); effect != "" && early && ok {
			comment = "# Remove this document to turn on " + effect + ".\n"
			a.defaults = append(a.defaults, Default{kind, shown(path), effect})
		}
		if ok {
			a.add(path, heading+"---\n", comment+text, nil)
		}
	}
	return ok
}

// mentions reports whether a patch of a slot has a kind.
func (a *attempt) mentions(s *slot, kind string) bool {
	for path, f := range a.added {
		if filepath.Dir(path) == s.folder && f.from != nil && strings.Contains(string(f.Text), kind) {
			return true
		}
	}
	return slices.ContainsFunc(s.files, func(f *file) bool { return strings.Contains(a.textOf(f), kind) })
}
