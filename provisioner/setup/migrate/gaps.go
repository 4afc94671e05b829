package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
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
	"DiskSMARTConfig":                     "the collection of SMART data from the disks",
	"KubePrismConfig.readinessCheck":      "KubePrism's check of /readyz, which needs anonymous access to that endpoint",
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
	earlyHeading = "# Contract %s generates other defaults than this cluster had. These documents keep the old behaviour.\n"
	lateHeading  = "# v1alpha1 implied these values, or merged them from several patches. Documents do not, so they are written out.\n"
)

// undoGeneratorChanges adds the patches that precede the operator's, and give them the config that they were written for.
func (a *attempt) undoGeneratorChanges() error {
	var all gaps
	for _, n := range a.nodes {
		generator, err := a.generatorChanges(n)
		if err != nil {
			return err
		}
		for _, c := range generator.changes {
			if !slices.Contains(c.Path, "certExtraSANs") || n.findDeletionOfGeneratedSANs() == "" {
				all.add(n, a.undo(c, generator.before))
			}
		}
		if a.movesAPIServer(n) {
			all.add(n, orderAuthorizers(n.form))
		}
	}
	a.place(slices.DeleteFunc(all, a.isSetByPatches), true)
	return nil
}

// isSetByPatches reports whether the operator's patches set the key of a gap on all its nodes anyway.
func (a *attempt) isSetByPatches(g *gap) bool {
	first := g.edits[0]
	isAppendedTo := first.value.Kind == yaml.SequenceNode
	return len(first.path) > 0 && !isAppendedTo && !slices.ContainsFunc(g.nodes, func(n *node) bool { return !a.mentions(n.slots, first) })
}

// restoreSettings adds the patches that follow the operator's, and give the settings that still differ their old values.
// It reports whether there are any.
func (a *attempt) restoreSettings() bool {
	var all gaps
	for _, o := range a.outcomes {
		for _, c := range o.changes {
			all.add(o.node, a.undo(c, o.expected))
			if losesAddressHostname(c) {
				all.add(o.node, []edit{{kind: c.Kind, value: deletion(), alone: true}})
			}
		}
		if o.node.isWorker() && slices.Contains(o.rejected, networkKind) {
			all.add(o.node, a.copyMaskSizes())
		}
	}
	public := slices.DeleteFunc(all, func(g *gap) bool {
		return slices.ContainsFunc(g.edits, func(e edit) bool { return !a.isPublic(e) })
	})
	return a.place(public, false)
}

// copyMaskSizes returns those of the control planes. They have no effect on a worker, but it validates the pod subnets with them.
func (a *attempt) copyMaskSizes() (edits []edit) {
	first := max(0, slices.IndexFunc(a.nodes, func(n *node) bool { return !n.isWorker() }))
	ipv4, ipv6 := canonical.MaskSizeFlags()
	for _, flag := range []canonical.Flag{ipv4, ipv6} {
		if size := valueAt(a.nodes[first].form.Find(networkKind, ""), flag.Path...); size != nil {
			edits = append(edits, edit{kind: networkKind, path: flag.Path, value: size})
		}
	}
	return edits
}

// losesAddressHostname reports whether a node was named after its address, which only a config without a HostnameConfig is.
func losesAddressHostname(c canonical.Change) bool {
	return c.String() == "HostnameConfig.auto" && textAt(c.Before) == nethelpers.AutoHostnameKindAddr.String()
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

// undo returns the edits that take a change back, or none if its section had better stay.
func (a *attempt) undo(c canonical.Change, old canonical.Form) (edits []edit) {
	switch {
	case c.Kind == encryptionKind:
		edits = allowPlaintext(c)
	case c.Kind == "DiscoveryServiceConfig" && c.Before == nil:
		edits = []edit{{kind: c.Kind, name: "default", value: deletion(), alone: true}}
	case a.canWrite(c):
		edits = restore(c, old)
	}
	if c.Kind != canonical.Legacy && a.kept.has(c.Kind) {
		return asKeys(edits)
	}
	return edits
}

// canWrite reports whether a patch of ours should give a setting its old value. Otherwise its section had better stay.
func (a *attempt) canWrite(c canonical.Change) bool {
	if c.Kind == canonical.Legacy {
		return strings.HasPrefix(c.String(), "machine.features.") ||
			slices.ContainsFunc(patches.Conflicts(), func(row patches.Conflict) bool { return row.Covers(c.String()) && a.kept.has(row.Kind) })
	}
	switch i := slices.IndexFunc(patches.Conflicts(), func(row patches.Conflict) bool { return row.Kind == c.Kind }); {
	case strings.Contains(c.String(), "("), slices.Contains([]string{authorizerKind, "KubeProxyConfig", "DiscoveryServiceConfig"}, c.Kind):
		return false
	case c.Kind == installKind: // a pinned installer would not follow the inventory's version
		return slices.Contains(c.Path, "provisioning")
	case slices.Contains(c.Path, "image"), losesAddressHostname(c):
		return false
	case slices.Contains([]string{"SysctlConfig", "SysfsConfig", "EnvironmentConfig"}, c.Kind):
		return true
	case i >= 0:
		return !patches.Conflicts()[i].Secret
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
		key := edit{kind: canonical.Legacy, value: legacyRoots([]byte(r.Text))[0], alone: true}
		for key.value.Kind == yaml.MappingNode && len(key.value.Content) == 2 && valueAt(key.value, "$patch") == nil {
			key.path, key.value = append(key.path, key.value.Content[0].Value), key.value.Content[1]
		}
		legacy = append(legacy, key)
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
	if len(edits) >= 4 && edits[2].name == "node" && edits[3].name == "rbac" { // as generated
		return nil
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
