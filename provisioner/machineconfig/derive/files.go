package derive

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// PatchFolders returns the folders of a Derivation's patches in their order, for configPatches.
func PatchFolders() []string { return []string{"all/", "{{ .labels.role }}/", "node/{{ .name }}/"} }

// onlyFromPatches lets a node have its network from the inventory instead, and keeps a node valid until it has an address.
const onlyFromPatches = `{{ if and (has "ip") (has "networkFrom") (eq .networkFrom "patches") }}` + "\n"

// patchFrames have the text before and after the documents of a file.
var patchFrames = map[string][2]string{
	machineconfig.RemovedFile:        {"# These Talos defaults, or settings from an earlier directory, are removed. A later patch may set them again.\n"},
	machineconfig.NetworkRemovedFile: {"# These Talos defaults conflict with " + machineconfig.NetworkFile + ".\n" + onlyFromPatches, "{{ end }}\n"},
	machineconfig.SettingsFile:       {"# These settings differ from the Talos defaults.\n"},
	machineconfig.NetworkFile:        {"# The nodes share these network settings. Their other addresses are in node/.\n" + onlyFromPatches, "{{ end }}\n"},
	machineconfig.IdleFile:           {"# The nodes run with these values, but each restates a default or is overruled by another setting.\n"},
	machineconfig.InventoryFile:      {"# These settings take values from the inventory.\n"},
	machineconfig.HostnameFile: {"# A node gets its name as its hostname, unless it has the label " + AutoHostnameLabel + ". Removing that renames the node.\n" +
		`{{ if and (has "networkFrom") (eq .networkFrom "patches") (empty .labels.` + AutoHostnameLabel + ") }}\n", "{{ end }}\n"},
	machineconfig.InventoryRemovedFile: {"# These settings from an earlier directory are removed. Their names have values from the inventory.\n"},
	machineconfig.ImagesFile:           {"# These images take their version from the inventory.\n"},
}

// fileOfPiece returns the file for one of sorter.pieces. A list keeps its order through further files.
func fileOfPiece(i int) string {
	const beforeSecrets = 39
	switch {
	case i == 0:
		return machineconfig.SettingsFile
	case i%2 == 0:
		return fmt.Sprintf("%d-settings.yaml", beforeSecrets+i)
	}
	return fmt.Sprintf("%d-secrets.yaml", beforeSecrets+i)
}

// hasImage reports whether an edit has an image whose version is a template.
func hasImage(e machineconfig.Edit) bool {
	text := machineconfig.Canonical(e.Value)
	return strings.Contains(text, versionInTemplate) &&
		slices.ContainsFunc(machineconfig.ComponentImages, func(images []machineconfig.Place) bool { return machineconfig.Within(images, e.Place) }) ||
		strings.Contains(text, talosInTemplate) && slices.ContainsFunc(machineconfig.InstallerImages, e.Contains)
}

// patchSet has patches by their paths.
type patchSet map[string]machineconfig.Tree

// add puts a unit into the files of a layer.
func (s patchSet) add(layer string, u unit) {
	put := func(name string, e machineconfig.Edit, value *yaml.Node) {
		if file := path.Join(layer, name); value != nil {
			s[file] = s[file].With(e, value)
		}
	}
	for _, e := range u.edits {
		var removal *yaml.Node
		if e.Remove {
			removal = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{machineconfig.TextNode("$patch"), machineconfig.TextNode("delete")}}
		}
		templated, _ := u.values.edit(e)
		switch {
		case u.network:
			put(machineconfig.NetworkRemovedFile, templated, removal)
			put(machineconfig.NetworkFile, templated, templated.Value)
			continue
		case templated.ID() != e.ID():
			put(machineconfig.InventoryRemovedFile, templated, removal)
		default:
			put(machineconfig.RemovedFile, e, removal)
		}
		if hasImage(e) {
			put(machineconfig.ImagesFile, templated, templated.Value)
			continue
		}
		pieces := u.judge.pieces(e)
		for i, piece := range pieces {
			e.Value = piece
			if u.idle && i == 0 {
				put(machineconfig.IdleFile, e, piece)
			} else if templated, changed := u.values.edit(e); changed && i == 0 && (templated.ID() == e.ID() || len(pieces) == 1) {
				put(machineconfig.InventoryFile, templated, templated.Value)
				if !u.values.shared { // validation finds the patches that a rename has left behind by the node's address
					s[path.Join(layer, machineconfig.InventoryFile)][0].Root.HeadComment = "The node was adopted with the ip " + u.values.node.IP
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
		data, err := s[file].Encode(frame[0])
		if err != nil {
			return nil, err
		}
		if path.Ext(file) == ".tmpl" {
			data = quotedBare.ReplaceAll(data, []byte("$1"))
		}
		f := DerivedFile{Path: file, Secret: strings.HasSuffix(file, "-secrets.yaml"), Data: append(data, frame[1]...)}
		if !f.Secret {
			f.Review = toReview(s[file])
		}
		files = append(files, f)
	}
	return files, nil
}

// talosInTemplate stands in a patch where an installer has the version of Talos.
const talosInTemplate = "{{ .talosVersion }}"
