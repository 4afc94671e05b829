package derive

import (
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/talos"
)

// versionInTemplate stands in a patch where an image has the version of Kubernetes.
const versionInTemplate = "{{ .kubernetesVersion }}"

// signature is equal for edits that nodes can share.
func signature(e machineconfig.Edit) string {
	return fmt.Sprintf("%q %q %t %t %s", e.ID(), e.Path, e.Remove, e.Value == nil, machineconfig.Canonical(e.Value))
}

// editsBetween returns what turns the generated config into the running one, apart from versions.
func editsBetween(generated, running machineconfig.Tree, n inventory.Node) []machineconfig.Edit {
	installer, where := running.Image(machineconfig.InstallerImages)
	withoutVersions(running, generated, n.KubernetesVersion)
	installer = ownInstaller(installer, n)
	if has, _ := generated.Image(machineconfig.InstallerImages); installer != "" && has != strings.ReplaceAll(installer, talosInTemplate, n.TalosVersion) {
		running.Set(machineconfig.DocumentID{Kind: where.Kind}, where.Path, machineconfig.TextNode(installer))
	}
	var edits []machineconfig.Edit
	for _, d := range generated {
		if running.Index(d.ID()) < 0 {
			edits = append(edits, machineconfig.Edit{Place: machineconfig.Place{Kind: d.Kind}, Document: d.Root, Remove: true})
		}
	}
	for _, d := range running {
		e, before := machineconfig.Edit{Place: machineconfig.Place{Kind: d.Kind}, Document: d.Root, Value: d.Root}, generated.Root(d.ID())
		hasImage := slices.ContainsFunc(machineconfig.ComponentImages, func(places []machineconfig.Place) bool {
			return places[1].Kind == d.Kind && machineconfig.Scalar(d.Root, places[1].Path...) != ""
		})
		switch {
		case before != nil && (!keepsOrder(running, generated, d.Kind) ||
			machineconfig.Canonical(before) != machineconfig.Canonical(d.Root) && hasExpression(d.Kind, before)):
			if e.Remove = true; d.Kind == machineconfig.UnattendedKind && installer == "" {
				machineconfig.SetValue(d.Root, []string{"installer", "image"}, nil) // the inventory adds it again
			} else if d.Kind == machineconfig.UnattendedKind {
				machineconfig.SetValue(d.Root, where.Path, machineconfig.TextNode(installer))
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
	return slices.Contains([]string{machineconfig.UnattendedKind, "VolumeConfig", "OOMConfig"}, kind) ||
		kind != machineconfig.MainKind && strings.Contains(machineconfig.Canonical(root), `{"match""`)
}

// keepsOrder reports whether documents are in their order when the new ones follow the generated ones.
func keepsOrder(t machineconfig.Tree, generated machineconfig.Tree, kind string) bool {
	kept := compare.Names(generated, kind, t)
	return !slices.Contains(compare.OrderedKinds, kind) || slices.Equal(kept, compare.Names(t, kind, t)[:len(kept)])
}

func appendEdits(edits []machineconfig.Edit, e machineconfig.Edit, before *yaml.Node) []machineconfig.Edit {
	isMapping := func(n *yaml.Node) bool { return n != nil && n.Kind == yaml.MappingNode }
	switch was, is := machineconfig.Canonical(before), machineconfig.Canonical(e.Value); {
	case was == is:
		return edits
	case is == "" && (len(e.Path) > 1 || e.Kind != machineconfig.MainKind || !isMapping(before)): // debug and persist go, and machine stays
		e.Remove, e.Value = true, nil
		return append(edits, e)
	case is != "" && (!isMapping(e.Value) || was != "" && !isMapping(before) || machineconfig.Within(replacedWhole, e.Place)):
		return append(edits, over(e, before))
	}
	count := len(edits)
	for _, key := range machineconfig.KeysOf(before, e.Value) {
		if len(e.Path) > 0 || !slices.Contains(machineconfig.Header, key) {
			below := machineconfig.Edit{
				Place: machineconfig.Place{Kind: e.Kind, Path: append(slices.Clone(e.Path), key)}, Document: e.Document, Value: machineconfig.Find(e.Value, key),
			}
			edits = appendEdits(edits, below, machineconfig.Find(before, key))
		}
	}
	if len(edits) == count && before == nil && len(e.Path) > 1 { // it has only empty values, such as tpm: {}
		edits = append(edits, e)
	}
	return edits
}

// over returns the edit that sets a whole value in the place of another one.
func over(e machineconfig.Edit, before *yaml.Node) machineconfig.Edit {
	if machineconfig.Canonical(before) == "" || replaces(e.Value, before) {
		return e
	}
	if before.Kind == yaml.SequenceNode {
		if more := addition(before, e.Value); more != nil && mergesFrom(e, before, more) {
			e.Value = more
			return e
		}
	}
	e.Remove = true
	return e
}

// replaces reports whether a value in a patch takes the place of another one. Talos takes an empty value
// or a zero for one that is not given.
func replaces(value, old *yaml.Node) bool {
	return old.Kind == yaml.ScalarNode && value.Tag == old.Tag && value.Value != "" && value.Value != "0"
}

// replacedWhole are the mappings that a patch replaces, and those whose parts make no sense alone.
var replacedWhole = append(machineconfig.MainKeys("cluster.apiServer.auditPolicy", "machine.install.diskSelector", "machine.systemDiskEncryption",
	"machine.ca", "cluster.ca", "cluster.aggregatorCA", "cluster.etcd.ca", "cluster.network.cni"),
	machineconfig.At("EtcdCAConfig", "issuingCA"), machineconfig.At("KubeAuditPolicyConfig", "configuration"),
	machineconfig.At("KubeAuthenticationConfig", "configuration"))

// withoutVersions gives the images of a running config the names that the inventory generates. An image
// of another registry keeps its name, with a template for its version.
func withoutVersions(t machineconfig.Tree, generated machineconfig.Tree, kubernetes string) {
	take := func(p machineconfig.Place) {
		id := machineconfig.DocumentID{Kind: p.Kind}
		t.Set(id, p.Path, machineconfig.Find(generated.Root(id), p.Path...))
	}
	for _, p := range machineconfig.InstallerImages {
		if p.Kind != machineconfig.MainKind || machineconfig.Find(t.Root(machineconfig.DocumentID{Kind: machineconfig.MainKind}), "machine", "install") != nil {
			take(p)
		}
	}
	for _, places := range machineconfig.ComponentImages {
		image, p := t.Image(places)
		switch version := talos.ImageVersion(image); {
		case image == "":
			take(p)
		case version == "", strings.Contains(image, "@"): // a digest stays
		case machineconfig.WithTag(image, version, kubernetes) == machineconfig.Scalar(generated.Root(machineconfig.DocumentID{Kind: p.Kind}), p.Path...):
			take(p)
		default:
			t.Set(machineconfig.DocumentID{Kind: p.Kind}, p.Path, machineconfig.TextNode(machineconfig.WithTag(image, version, versionInTemplate)))
		}
	}
}

// ownInstaller returns the installer of a running config as a patch must have it, or "" if the inventory can name it.
// A tag that begins with the node's version follows the inventory.
func ownInstaller(name string, n inventory.Node) string {
	image, isInstaller := machineconfig.ParseImage(name)
	version, _, _ := strings.Cut(image.Tag, "-")
	switch _, isVersion := machineconfig.ParseVersion(version); {
	case isInstaller && (image.Schematic != "" || image.Release):
		return ""
	case strings.Contains(name, "@"), !isVersion:
		return name
	case strings.HasPrefix(image.Tag+"-", n.TalosVersion+"-"):
		return machineconfig.WithTag(name, n.TalosVersion, talosInTemplate)
	case isInstaller: // an upgrade has left the old version behind, and validation would refuse that
		return machineconfig.WithTag(name, version, talosInTemplate)
	}
	return name
}
