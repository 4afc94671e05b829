package machineconfig

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// PatchFolders returns the folders of a Derivation's patches in their order, for configPatches.
func PatchFolders() []string { return []string{"all/", "{{ .labels.role }}/", "node/{{ .name }}/"} }

// layersOf returns PatchFolders for a node.
func layersOf(n inventory.Node) []string { return []string{"all", n.MachineType(), "node/" + n.Name} }

// The files of a layer, in the order in which they are applied.
const (
	removedFile          = "10-removed.yaml"
	networkRemovedFile   = "15-network-removed.yaml.tmpl"
	inventoryRemovedFile = "16-inventory-removed.yaml.tmpl"
	settingsFile         = "20-settings.yaml"
	idleFile             = "21-no-effect.yaml"
	networkFile          = "25-network.yaml.tmpl"
	inventoryFile        = "26-inventory.yaml.tmpl"
	hostnameFile         = "28-hostname.yaml.tmpl"
	imagesFile           = "30-images.yaml.tmpl"
	secretFile           = "40-secrets.yaml"
)

// onlyFromPatches lets a node have its network from the inventory instead, and keeps a node valid until it has an address.
const onlyFromPatches = `{{ if and (has "ip") (has "networkFrom") (eq .networkFrom "patches") }}` + "\n"

// patchFrames have the text before and after the documents of a file.
var patchFrames = map[string][2]string{
	removedFile:        {"# These Talos defaults, or settings from an earlier directory, are removed. A later patch may set them again.\n"},
	networkRemovedFile: {"# These Talos defaults conflict with " + networkFile + ".\n" + onlyFromPatches, "{{ end }}\n"},
	settingsFile:       {"# These settings differ from the Talos defaults.\n"},
	networkFile:        {"# The nodes share these network settings. Their other addresses are in node/.\n" + onlyFromPatches, "{{ end }}\n"},
	idleFile:           {"# The nodes run with these values, but each restates a default or is overruled by another setting.\n"},
	inventoryFile:      {"# These settings take values from the inventory.\n"},
	hostnameFile: {"# A node gets its name as its hostname, unless it has the label " + AutoHostnameLabel + ". Removing that renames the node.\n" +
		`{{ if and (has "networkFrom") (eq .networkFrom "patches") (empty .labels.` + AutoHostnameLabel + ") }}\n", "{{ end }}\n"},
	inventoryRemovedFile: {"# These settings from an earlier directory are removed. Their names have values from the inventory.\n"},
	imagesFile:           {"# These images take their version from the inventory.\n"},
}

// fileOfPiece returns the file for one of sorter.pieces. A list keeps its order through further files.
func fileOfPiece(i int) string {
	const beforeSecrets = 39
	switch {
	case i == 0:
		return settingsFile
	case i%2 == 0:
		return fmt.Sprintf("%d-settings.yaml", beforeSecrets+i)
	}
	return fmt.Sprintf("%d-secrets.yaml", beforeSecrets+i)
}

func wholeKinds(kinds ...string) (all []place) {
	for _, kind := range kinds {
		all = append(all, place{kind: kind})
	}
	return all
}

// hasImage reports whether an edit has an image whose version is a template.
func (e edit) hasImage() bool {
	text := canonical(e.value)
	return strings.Contains(text, versionInTemplate) && slices.ContainsFunc(componentImages, func(images []place) bool { return within(images, e.place) }) ||
		strings.Contains(text, talosInTemplate) && slices.ContainsFunc(installerImages, e.contains)
}

// patchSet has patches by their paths.
type patchSet map[string]tree

// add puts a unit into the files of a layer.
func (s patchSet) add(layer string, u unit) {
	put := func(name string, e edit, value *yaml.Node) {
		if file := path.Join(layer, name); value != nil {
			s[file] = s[file].with(e, value)
		}
	}
	for _, e := range u.edits {
		var removal *yaml.Node
		if e.remove {
			removal = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{textNode("$patch"), textNode("delete")}}
		}
		templated, _ := u.values.edit(e)
		switch {
		case u.network:
			put(networkRemovedFile, templated, removal)
			put(networkFile, templated, templated.value)
			continue
		case templated.id() != e.id():
			put(inventoryRemovedFile, templated, removal)
		default:
			put(removedFile, e, removal)
		}
		if e.hasImage() {
			put(imagesFile, templated, templated.value)
			continue
		}
		pieces := u.judge.pieces(e)
		for i, piece := range pieces {
			e.value = piece
			if u.idle && i == 0 {
				put(idleFile, e, piece)
			} else if templated, changed := u.values.edit(e); changed && i == 0 && (templated.id() == e.id() || len(pieces) == 1) {
				put(inventoryFile, templated, templated.value)
				if !u.values.shared { // validation finds the patches that a rename has left behind by the node's address
					s[path.Join(layer, inventoryFile)][0].root.HeadComment = "The node was adopted with the ip " + u.values.node.IP
				}
			} else {
				put(fileOfPiece(i), e, piece)
			}
		}
	}
}

func (s patchSet) files() ([]DerivedFile, error) {
	files := make([]DerivedFile, 0, len(s))
	for _, file := range slices.Sorted(maps.Keys(s)) {
		frame := patchFrames[path.Base(file)]
		data, err := s[file].encode(frame[0])
		if err != nil {
			return nil, err
		}
		if path.Ext(file) == ".tmpl" {
			data = quotedBare.ReplaceAll(data, []byte("$1"))
		}
		f := DerivedFile{Path: file, Secret: strings.HasSuffix(file, "-secrets.yaml"), Data: append(data, frame[1]...)}
		if !f.Secret {
			f.Review = s[file].toReview()
		}
		files = append(files, f)
	}
	return files, nil
}

// headerOf returns a document with only the keys that identify it.
func headerOf(document *yaml.Node) *yaml.Node {
	root := &yaml.Node{Kind: yaml.MappingNode}
	for _, key := range header {
		setValue(root, []string{key}, find(document, key))
	}
	return root
}

// with returns a patch that has a value at the place of an edit.
func (t tree) with(e edit, value *yaml.Node) tree {
	if t.index(e.id()) < 0 {
		t = append(t, document{kind: e.kind, root: headerOf(e.document)})
	}
	if len(e.path) > 0 {
		t.set(e.id(), e.path, value)
		return t
	}
	for i := 0; i+1 < len(value.Content); i += 2 {
		t.set(e.id(), []string{value.Content[i].Value}, value.Content[i+1])
	}
	return t
}

func (t tree) encode(comment string) ([]byte, error) {
	text := bytes.NewBufferString(comment)
	if len(t) == 0 {
		return text.Bytes(), nil
	}
	encoder := yaml.NewEncoder(text)
	const indent = 2
	encoder.SetIndent(indent)
	for _, d := range t {
		if err := encoder.Encode(d.root); err != nil {
			return nil, redacted(err)
		}
	}
	err := encoder.Close()
	return text.Bytes(), err
}
