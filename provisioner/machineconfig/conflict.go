package machineconfig

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// documentsMark is a kind that every config has which was generated with the documents of Talos 1.14.
const documentsMark = "KubeClusterConfig"

// clashes returns Talos' error for each kind of document that conflicts with the v1alpha1 document.
func clashes(provider config.Provider) map[string][]string {
	found := map[string][]string{}
	if provider == nil || provider.RawV1Alpha1() == nil {
		return found
	}
	for _, d := range provider.Documents() {
		if v, can := d.(container.V1Alpha1ConflictValidator); can {
			if err := v.V1Alpha1ConflictValidate(provider.RawV1Alpha1()); err != nil {
				found[d.Kind()] = append(found[d.Kind()], err.Error())
			}
		}
	}
	return found
}

// tellConflicts reports each patch that is written in the other form than the config, with its replacement. The finding
// is the same for both roles. It returns the errors of Talos that it has explained.
func (j *judge) tellConflicts() (explained []string) {
	clash, told := clashes(j.provider), map[string]bool{}
	for _, tell := range []func(Part, []Document, map[string][]string, map[string]bool) bool{j.tellKeys, j.tellDocuments} {
		before := len(j.findings)
		for _, p := range j.parts[1:] {
			if documents, err := DocumentsOf(p.Data); err == nil && p.File != InventoryPart && tell(p, documents, clash, told) {
				j.rewritten = append(j.rewritten, p.File)
			}
		}
		for kind := range told { // one side of a conflict is enough
			if len(j.findings) > before {
				explained = append(explained, clash[kind]...)
				delete(clash, kind)
			}
		}
	}
	return explained
}

// tellKeys reports the keys of a patch that conflict with documents.
func (j *judge) tellKeys(p Part, documents []Document, clash map[string][]string, told map[string]bool) bool {
	root := Tree(documents).Root(DocumentID{Kind: MainKind})
	if root == nil {
		return false
	}
	var kinds []string
	keys := patches.Keys(root, func(c patches.Conflict) bool {
		// A worker has no such document, but the control planes that read the same patch have.
		foreseen := c.ControlPlane && !j.ControlPlane() && j.generates(c.Kind) && c.Kind != "KubeTalosAPIAccessConfig"
		applies := clash[c.Kind] != nil && !j.baseHas(c) || foreseen
		if applies && clash[c.Kind] != nil {
			kinds = append(kinds, c.Kind)
		}
		return applies
	})
	if len(kinds) == 0 {
		return false
	}
	for _, kind := range kinds {
		told[kind] = true
	}
	o, _ := p.first(func(e Entry) bool { return e.IsKey && e.Kind == MainKind && slices.Contains(keys, e.String()) })
	o.Part = p
	what := fmt.Sprintf("%s cannot be set together with the documents that replace %s", strings.Join(keys, ", "), itOrThem(keys))
	j.refuse(o, what, j.offerMigration("if you have raised versionContract, undo that and run", patches.ToDocuments(root, keys, j.shows(p))))
	return true
}

// generates reports whether the config is of a contract that has a kind of document in place of its keys.
func (j *judge) generates(kind string) bool {
	contract, _ := ParseVersion(j.node.VersionContract + ".0")

	return j.HasKind(documentsMark) && kindSince[kind] <= max(contract[1], kindSince[documentsMark])
}

// baseHas reports whether the config has the key of a conflict before any patch. Then the document is at fault.
func (j *judge) baseHas(c patches.Conflict) bool {
	r := j.Of().Recipe
	if r == nil {
		return false
	}
	_, found := r.Parts[0].first(func(e Entry) bool {
		return e.Kind == MainKind && !e.IsKey && e.Node.Kind == yaml.ScalarNode && c.Covers(e.String())
	})
	return found
}

// tellDocuments reports the documents of a patch that conflict with keys, or that the node's Talos does not know yet.
func (j *judge) tellDocuments(p Part, documents []Document, clash map[string][]string, told map[string]bool) bool {
	var roots []*yaml.Node
	var kinds []string
	refused := false
	for _, d := range documents {
		tooNew := j.versionKnown && !j.atLeast(kindSince[d.Kind])
		isRefused := clash[d.Kind] != nil || tooNew && j.HasKind(d.Kind)
		if (isRefused || j.isIgnored(d)) && slices.ContainsFunc(patches.Conflicts(), func(c patches.Conflict) bool { return c.Kind == d.Kind }) {
			roots, kinds, refused, told[d.Kind] = append(roots, d.Root), append(kinds, d.Kind), refused || isRefused, true
		}
	}
	if !refused {
		return false
	}
	o, _ := p.first(At(kinds[0], "kind").isKeyOf)
	why := "this config has " + itOrThem(kinds) + " as v1alpha1 keys"
	instead := patches.ToLegacy(roots, j.shows(p))
	if j.versionKnown && !j.atLeast(kindSince[kinds[0]]) {
		why = "Talos " + j.node.TalosVersion + " does not support " + itOrThem(kinds)
	} else { // a migration needs a config that is valid
		instead = j.offerMigration("to use documents, move this patch away until you have run", instead)
	}
	j.refuse(o, fmt.Sprintf("%s cannot be used: %s", strings.Join(slices.Compact(kinds), ", "), why), instead)
	return true
}

// offerMigration names the command that converts all patches, if it works for the node.
func (j *judge) offerMigration(when string, r patches.Replacement) patches.Replacement {
	if r.Text != "" && j.node.GeneratesConfig() && j.versionKnown && j.atLeast(kindSince[documentsMark]) {
		r.Alternative = fmt.Sprintf("%s `%s`", when, advice.Migrate.Of(j.node.Cluster).String())
	}
	return r
}

func itOrThem(names []string) string {
	if len(names) > 1 {
		return "them"
	}
	return "it"
}

func (j *judge) refuse(o Origin, what string, r patches.Replacement) {
	text := fmt.Sprintf("the machine config of %s is rejected by Talos: %s%s", j.node.ID(), o.where(), what)
	j.findings = append(j.findings, o.locate(findingAt(j.node, o.field, inventory.Error, inventory.RuleConfigTalos, text, r.Hint())))
}

// shows tells which values of a patch a hint may repeat: those that `config diff` shows (I9). The values of a template
// differ between nodes, and are not what its file has.
func (c Config) shows(p Part) patches.Shows {
	if p.Protected || p.isTemplate() {
		return func(string, []string, *yaml.Node) bool { return false }
	}
	documents, _ := DocumentsOf(c.Data()) // it was parsed
	s := NewScreen(c, documents)
	return func(kind string, path []string, value *yaml.Node) bool {
		return WalkEntries(Place{kind, path}, value, 0, func(e Entry) bool {
			switch {
			case e.IsKey:
				return e.Last() == "$patch" || s.ShowsKey(e.Place)
			case e.Node.Kind == yaml.ScalarNode:
				return e.Last() == "$patch" || s.ShowsValue(e.Place, e.Node)
			}
			return true
		})
	}
}

const flannelKind = "KubeFlannelCNIConfig"

// isIgnored reports whether a document deletes Flannel from a config that has it as a key. Talos ignores the deletion of
// a document that is not there.
func (c Config) isIgnored(d Document) bool {
	p := c.Of().Facts.plugin
	return d.Kind == flannelKind && Scalar(d.Root, "$patch") == "delete" && !p.subnets && p.ofTalos()
}

// ignoredDeletions warns of a patch that is valid, and leaves Flannel in the cluster against its intent.
func (c Config) ignoredDeletions(n inventory.Node, parts []Part) (findings inventory.Findings) {
	for _, p := range parts[1:] {
		if c.Of().Facts.plugin.subnets || !bytes.Contains(p.Data, []byte(flannelKind)) {
			continue
		}
		documents, _ := DocumentsOf(p.Data) // a JSON patch has none
		if i := slices.IndexFunc(documents, c.isIgnored); i >= 0 {
			o, _ := p.first(At(flannelKind, "kind").isKeyOf)
			text := fmt.Sprintf("the machine config of %s still installs Flannel: %sit has no %s to delete", n.ID(), o.where(), flannelKind)
			hint := patches.ToLegacy([]*yaml.Node{documents[i].Root}, c.shows(p)).Hint()
			findings = append(findings, o.locate(findingAt(n, p.field, inventory.Warning, inventory.RuleConfigPatch, text, hint)))
		}
	}
	return findings
}

// deletionHint says what to do about the deletion of a key that a config lacks. A document may have the value.
func (p patch) deletionHint(o Origin) string {
	const elsewhere = "move the deletion into a patch that only nodes with this key read"
	if o.Kind != MainKind || p.Protected {
		return elsewhere
	}
	root := &yaml.Node{Kind: yaml.MappingNode}
	SetValue(root, append(slices.Clone(o.Path), "$patch"), TextNode("delete"))
	keys := patches.Keys(root, func(c patches.Conflict) bool { return p.base.HasKind(c.Kind) })
	if r := patches.ToDocuments(root, keys, func(string, []string, *yaml.Node) bool { return true }); r.Text != "" {
		return "a document has this setting, and a patch can only delete what its nodes have; " + r.Hint()
	}
	return elsewhere
}
