package machineconfig

import (
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// versionInTemplate stands in a patch where an image has the version of Kubernetes.
const versionInTemplate = "{{ .kubernetesVersion }}"

// edit is what patches must do at one place. No edit of a node lies below another one, so each can be
// in any layer. A list may have only the entries that Talos is to add.
type edit struct {
	place
	document *yaml.Node // for its apiVersion, kind and name
	// remove deletes the default first. Talos would append a list to it.
	remove bool
	value  *yaml.Node // nil if the default is only removed
}

func (e edit) id() documentID { return document{kind: e.kind, root: e.document}.id() }

// signature is equal for edits that nodes can share.
func (e edit) signature() string {
	return fmt.Sprintf("%q %q %t %t %s", e.id(), e.path, e.remove, e.value == nil, canonical(e.value))
}

// editsBetween returns what turns the generated config into the running one, apart from versions.
func editsBetween(generated, running tree, n inventory.Node) []edit {
	installer, where := running.image(installerImages)
	running.withoutVersions(generated, n.KubernetesVersion)
	installer = ownInstaller(installer, n)
	if has, _ := generated.image(installerImages); installer != "" && has != strings.ReplaceAll(installer, talosInTemplate, n.TalosVersion) {
		running.set(documentID{kind: where.kind}, where.path, textNode(installer))
	}
	var edits []edit
	for _, d := range generated {
		if running.index(d.id()) < 0 {
			edits = append(edits, edit{place: place{kind: d.kind}, document: d.root, remove: true})
		}
	}
	for _, d := range running {
		e, before := edit{place: place{kind: d.kind}, document: d.root, value: d.root}, generated.root(d.id())
		hasImage := slices.ContainsFunc(componentImages, func(places []place) bool { return places[1].kind == d.kind && scalar(d.root, places[1].path...) != "" })
		switch {
		case before != nil && (!running.keepsOrder(generated, d.kind) || canonical(before) != canonical(d.root) && hasExpression(d.kind, before)):
			if e.remove = true; d.kind == unattendedKind && installer == "" {
				setValue(d.root, []string{"installer", "image"}, nil) // the inventory adds it again
			} else if d.kind == unattendedKind {
				setValue(d.root, where.path, textNode(installer))
			}
			edits = append(edits, e)
		case before == nil && !hasImage: // an image goes into a template of its own
			edits = append(edits, e)
		default:
			edits = appendEdits(edits, e, before)
		}
	}
	return edits
}

// hasExpression reports whether a document is replaced as a whole, because each patch of one
// replaces its expression, even with none (cel.Expression.Merge).
func hasExpression(kind string, root *yaml.Node) bool {
	return slices.Contains([]string{unattendedKind, "VolumeConfig", "OOMConfig"}, kind) || kind != mainKind && strings.Contains(canonical(root), `{"match""`)
}

// keepsOrder reports whether documents are in their order when the new ones follow the generated ones.
func (t tree) keepsOrder(generated tree, kind string) bool {
	kept := generated.names(kind, t)
	return !slices.Contains(orderedKinds, kind) || slices.Equal(kept, t.names(kind, t)[:len(kept)])
}

// header are the keys that say which document a patch means.
var header = []string{"apiVersion", "kind", "name"}

func appendEdits(edits []edit, e edit, before *yaml.Node) []edit {
	isMapping := func(n *yaml.Node) bool { return n != nil && n.Kind == yaml.MappingNode }
	switch was, is := canonical(before), canonical(e.value); {
	case was == is:
		return edits
	case is == "" && (len(e.path) > 1 || e.kind != mainKind || !isMapping(before)): // debug and persist go, and machine stays
		e.remove, e.value = true, nil
		return append(edits, e)
	case is != "" && (!isMapping(e.value) || was != "" && !isMapping(before) || within(replacedWhole, e.place)):
		return append(edits, e.over(before))
	}
	count := len(edits)
	for _, key := range keysOf(before, e.value) {
		if len(e.path) > 0 || !slices.Contains(header, key) {
			below := edit{place: place{e.kind, append(slices.Clone(e.path), key)}, document: e.document, value: find(e.value, key)}
			edits = appendEdits(edits, below, find(before, key))
		}
	}
	if len(edits) == count && before == nil && len(e.path) > 1 { // it has only empty values, such as tpm: {}
		edits = append(edits, e)
	}
	return edits
}

// over returns the edit that sets a whole value in the place of another one.
func (e edit) over(before *yaml.Node) edit {
	if canonical(before) == "" || replaces(e.value, before) {
		return e
	}
	if before.Kind == yaml.SequenceNode {
		if more := addition(before, e.value); more != nil && e.mergesFrom(before, more) {
			e.value = more
			return e
		}
	}
	e.remove = true
	return e
}

// replaces reports whether a value in a patch takes the place of another one. Talos takes an empty value
// or a zero for one that is not given.
func replaces(value, old *yaml.Node) bool {
	return old.Kind == yaml.ScalarNode && value.Tag == old.Tag && value.Value != "" && value.Value != "0"
}

// replacedWhole are the mappings that a patch replaces, and those whose parts make no sense alone.
var replacedWhole = append(mainKeys("cluster.apiServer.auditPolicy", "machine.install.diskSelector", "machine.systemDiskEncryption",
	"machine.ca", "cluster.ca", "cluster.aggregatorCA", "cluster.etcd.ca", "cluster.network.cni"),
	at("EtcdCAConfig", "issuingCA"), at("KubeAuditPolicyConfig", "configuration"), at("KubeAuthenticationConfig", "configuration"))

// withoutVersions gives the images of a running config the names that the inventory generates. An image
// of another registry keeps its name, with a template for its version.
func (t tree) withoutVersions(generated tree, kubernetes string) {
	take := func(p place) {
		id := documentID{kind: p.kind}
		t.set(id, p.path, find(generated.root(id), p.path...))
	}
	for _, p := range installerImages {
		if p.kind != mainKind || find(t.root(documentID{kind: mainKind}), "machine", "install") != nil {
			take(p)
		}
	}
	for _, places := range componentImages {
		image, p := t.image(places)
		switch version := talos.ImageVersion(image); {
		case image == "":
			take(p)
		case version == "", strings.Contains(image, "@"): // a digest stays
		case withTag(image, version, kubernetes) == scalar(generated.root(documentID{kind: p.kind}), p.path...):
			take(p)
		default:
			t.set(documentID{kind: p.kind}, p.path, textNode(withTag(image, version, versionInTemplate)))
		}
	}
}
