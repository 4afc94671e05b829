package machineconfig

import (
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// The functions of this file find the line of a patch that an error is about. They only run after a failure.

// fromInventory returns the path of a patch for findings, or "" if it is no file of the repository.
func (s Source) fromInventory(r inventory.Reference, l Location) string {
	path, err := filepath.Rel(s.Inventory, l.Path)
	if err != nil || l.Command != nil || filepath.IsAbs(r.Written) {
		return ""
	}
	return filepath.ToSlash(path)
}

// name is short if the finding has the path.
func (p part) name() string {
	if p.relative == "" {
		return p.file
	}
	return filepath.Base(p.file)
}

// isTemplate reports whether the part was filled in, which Location.isTemplate has decided.
func (p part) isTemplate() bool { return p.refill != nil }

// position returns where an entry stands in the file. The line is 0 if that is not known.
func (o origin) position() (line, column int) {
	switch {
	case o.line == 0:
		return 0, 0
	case o.relative != "" && (o.protected || o.isTemplate()):
		return o.writtenLine(o.line), 0
	case o.node == nil:
		return o.line, 0
	}
	return o.line, o.node.Column
}

// where returns "FILE:LINE: " for a finding that was moved to the origin.
func (o origin) where() string {
	if line, _ := o.position(); line > 0 && o.file != inventoryPart {
		return o.name() + ":" + strconv.Itoa(line) + ": "
	}
	return o.name() + ": "
}

// locate moves a finding to the line of a patch, where an editor and a pull request show it.
func (o origin) locate(f inventory.Finding) inventory.Finding {
	if o.relative != "" {
		f.File = o.relative
		f.Line, f.Column = o.position()
	}
	return f
}

func (o origin) problem(n inventory.Node, hint, format string, args ...any) error {
	p := problem(n, o.field, inventory.RuleConfigPatch, hint, format, args...)
	p.Finding, p.located = o.locate(p.Finding), o.relative != ""
	p.cause = &patches.SettingError{Kind: o.findKind(), Path: o.path, Err: p.cause}
	return p
}

// findKind returns the kind of the document around an origin of which only the line may be known.
func (o origin) findKind() (kind string) {
	for e := range entriesOf(o.data) {
		if e.line <= o.line {
			kind = e.kind
		}
	}
	return kind
}

// first returns the first entry of a file that matches.
func (p part) first(matches func(entry) bool) (origin, bool) { return originOf([]part{p}, matches) }

var word = regexp.MustCompile(`\w+`)

// subjectOf returns the entry that a message of the library is most likely about: the key that it names, the value that
// it quotes, or else the entry with most of its words in the kind, the name and the path.
func (p part) subjectOf(message string) origin {
	if o, found := p.first(at(mainKind, pathInMessage.FindString(message)).isKeyOf); found {
		return o
	}
	words := word.FindAllString(strings.ToLower(message), -1)
	has := func(text string) bool { return slices.Contains(words, strings.ToLower(text)) }
	best, most := origin{part: p}, -1
	for e := range entriesOf(p.data) {
		score := 0
		for _, name := range append([]string{e.kind}, e.path...) {
			if name != mainKind && has(name) {
				score += 2
			}
		}
		switch isHeader := len(e.path) == 1 && slices.Contains(header, e.path[0]); {
		case e.node.Value != "" && !isHeader && strings.Contains(message, strconv.Quote(e.node.Value)):
			score += 100
		case isHeader && !e.isKey && strings.Contains(message, e.kind+"/"+e.node.Value+":"):
			score++
		case !e.isKey, isHeader && e.path[0] != "kind":
			continue
		}
		if score > most {
			best, most = origin{p, e}, score
		}
	}
	if most == 0 { // it is only the first line
		best.place = place{}
	}
	return best
}

var tabbed = regexp.MustCompile(`^ *\t`)

// unreadable returns the line about which the library has failed to load a patch, and a hint if there is a better one.
func (p part) unreadable(err error) (_ origin, hint string) {
	message := err.Error()
	if _, listing, unknown := strings.Cut(message, unknownKeys); unknown {
		paths := keyPaths(listing)
		if o, found := p.first(func(e entry) bool { return e.isKey && isUnknownKey(e.place, paths) }); found {
			return o, ""
		}
	}
	line := 0
	if m := lineOfError.FindStringSubmatch(message); m != nil {
		line, _ = strconv.Atoi(m[1]) // 0 is the whole file
	}
	_, errYAML := documentsOf(p.data)
	if broken, is := errors.AsType[atLine](errYAML); is && !wrongType.MatchString(message) {
		line = broken.line
		for i, text := range strings.Split(string(p.data), "\n") {
			if i+1 >= line && tabbed.MatchString(text) { // the parser names the line where the value began
				return origin{p, entry{line: i + 1}}, "indent with spaces: this line has a tab"
			}
		}
	}
	if line > 0 {
		return origin{p, entry{line: line}}, ""
	}
	return p.subjectOf(message), ""
}

// isUnknownKey reports whether a key is at fault for one of the paths, each of which ends with a value.
func isUnknownKey(p place, paths []string) bool {
	key := strings.Join(p.path, ".")
	i := slices.IndexFunc(paths, func(path string) bool { return strings.HasPrefix(strings.ReplaceAll(path, "[]", "")+".", key+".") })
	if i < 0 || strings.ReplaceAll(paths[i], "[]", "") == key {
		return i >= 0
	}
	alone := &yaml.Node{Kind: yaml.MappingNode}
	if setValue(alone, p.path, &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}); p.kind != mainKind {
		setValue(alone, []string{"apiVersion"}, textNode("v1alpha1"))
		setValue(alone, []string{"kind"}, textNode(p.kind))
	}
	text, _ := yaml.Marshal(alone) // it has only texts
	_, err := configpatcher.LoadPatch(text)
	return err != nil && strings.Contains(err.Error(), unknownKeys)
}

// documentOf returns "KIND/NAME: " of the document that has an error, or "".
func (j *judge) documentOf(message string) string {
	if j.provider == nil {
		return ""
	}
	for _, d := range j.provider.Documents() {
		v, validates := d.(config.Validator)
		if !validates || d.Kind() == mainKind {
			continue
		}
		if _, err := v.Validate(metal{}, withoutVersions); err != nil && strings.Contains(err.Error(), message) {
			if named, is := d.(interface{ Name() string }); is {
				return d.Kind() + "/" + named.Name() + ": "
			}
			return d.Kind() + ": "
		}
	}
	return ""
}

// findWarnedDocument returns where the named document with a warning was written.
func (j *judge) findWarnedDocument(message string) (origin, bool) {
	for _, d := range j.provider.Documents() {
		v, validates := d.(config.Validator)
		named, hasName := d.(interface{ Name() string })
		if !validates || !hasName {
			continue
		}
		warnings, _ := v.Validate(metal{}, withoutVersions) // its errors have findings of their own
		if slices.ContainsFunc(warnings, func(warning string) bool { return strings.HasSuffix(message, warning) }) {
			return originOf(j.parts, namesDocument(d.Kind(), named.Name()))
		}
	}
	return origin{}, false
}

// namesDocument returns a function that matches the name of a document.
func namesDocument(kind, name string) func(entry) bool {
	return func(e entry) bool {
		return e.kind == kind && slices.Equal(e.path, []string{"name"}) && e.node.Value == name
	}
}

// culprit returns the user's patch since which Talos has an error.
func (j *judge) culprit(message string) (part, bool) {
	if j.stages == nil {
		j.stages = j.replay()
	}
	for i, errs := range slices.Backward(j.stages) {
		if !slices.Contains(errs, message) {
			return j.parts[i+1], j.parts[i+1].file != inventoryPart
		}
	}
	return part{}, false
}

// replay returns the errors of Talos before each patch.
func (j *judge) replay() (stages [][]string) {
	r := j.of().recipe
	if r == nil || len(j.parts) < 2 {
		return nil
	}
	c, err := Parse(r.parts[0].data)
	for i, p := range j.parts[1:] {
		if i > 0 {
			loaded, errLoad := configpatcher.LoadPatch(j.parts[i].data)
			c, err = c.applyPatches(j.node, []patch{{part: j.parts[i], steps: []configpatcher.Patch{loaded}}})
			err = errors.Join(errLoad, err)
		}
		if err != nil { // it has worked before
			return nil
		}
		var messages []string
		if p.file != inventoryPart {
			_, errs, _ := c.askTalos(j.node)
			for _, e := range errs {
				messages = append(messages, e.Error())
			}
		}
		stages = append(stages, messages)
	}
	return stages
}
