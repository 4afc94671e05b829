package machineconfig

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// DiskOrigin returns the key that chooses the install disk of a node, with its file and line, such as
// "installDisk in nodes/prod/node-01.yaml:4". It reads the files again, and returns "" if it finds none.
func (s Source) DiskOrigin(n inventory.Node) string {
	if n.InstallDisk+n.InstallDiskModel != "" && !IsMirror(n.InstallDisk) { // Check refuses a config that names another disk
		field := "installDisk"
		if n.InstallDisk == "" {
			field = "installDiskModel"
		}
		o := n.Origin(field)
		o.File = filepath.Join(s.Inventory, o.File)
		return field + " in " + o.String()
	}
	c, parts, err := s.ReadParts(n)
	if err != nil {
		return ""
	}
	kind, key, merged := MainKind, "machine.install.disk", false
	switch install := c.Install(); {
	case c.Mirrored():
		kind, key = "RAIDArrayConfig", "provisioning.volumeSelector.match"
	case install.Match != "":
		kind, key = "UnattendedInstallConfig", "provisioning.diskSelector.match"
	case install.selectorNode != nil:
		key, merged = "machine.install.diskSelector", true
	}
	var places []string
	for _, p := range parts {
		if line := p.lineOf(kind, strings.Split(key, ".")); line > 0 {
			places = append(places, inventory.Origin{File: p.File, Line: p.writtenLine(line)}.String())
		}
	}
	if len(places) == 0 {
		return ""
	}
	if !merged { // a patch replaces a text, but adds to a mapping
		places = places[len(places)-1:]
	}
	return key + " in " + strings.Join(places, " and ")
}

// lineOf returns the last line in which a config or patch sets a key in a kind of document, or 0.
func (p Part) lineOf(kind string, key []string) (line int) {
	for d := range input.Documents(p.Data) {
		if d.Err != nil || d.Root.Kind != yaml.SequenceNode {
			break
		}
		for _, operation := range d.Root.Content { // a JSON patch
			path := strings.Split(strings.TrimPrefix(Scalar(operation, "path"), "/"), "/")
			shared := min(len(path), len(key))
			value := Find(Find(operation, "value"), key[shared:]...)
			if value != nil && Scalar(operation, "op") != "test" && slices.Equal(path[:shared], key[:shared]) {
				line = d.Before + value.Line
			}
		}
		return line
	}
	documents, _ := DocumentsOf(p.Data) // read has accepted them
	for _, d := range documents {
		if value := Find(d.Root, key...); value != nil && d.Kind == kind {
			line = d.before + value.Line
		}
	}
	return line
}

// writtenLine returns where a line stands in the file, because a template adds and drops lines. It looks
// for the same text, and then for the same key. It returns 0 unless exactly one line fits.
func (p Part) writtenLine(line int) int {
	written, err := readFile(p.File)
	filled := strings.Split(string(p.Data), "\n")
	if err != nil || line > len(filled) {
		return 0
	}
	if bytes.Equal(written, p.Data) {
		return line
	}
	lines := strings.Split(string(written), "\n")
	key, _, _ := strings.Cut(filled[line-1], ":")
	for _, start := range []string{filled[line-1], key + ":"} {
		fits := func(l string) bool { return strings.HasPrefix(l, start) }
		if at := slices.IndexFunc(lines, fits); at >= 0 && !slices.ContainsFunc(lines[at+1:], fits) {
			return at + 1
		}
	}
	return 0
}
