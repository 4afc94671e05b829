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
func (p Part) name() string {
	if p.relative == "" {
		return p.File
	}
	return filepath.Base(p.File)
}

// isTemplate reports whether the part was filled in, which Location.isTemplate has decided.
func (p Part) isTemplate() bool { return p.Refill != nil }

// Position returns where an entry stands in the file. The line is 0 if that is not known.
func (o Origin) Position() (line, column int) {
	switch {
	case o.Line == 0:
		return 0, 0
	case o.relative != "" && (o.Protected || o.isTemplate()):
		return o.writtenLine(o.Line), 0
	case o.Node == nil:
		return o.Line, 0
	}
	return o.Line, o.Node.Column
}

// where returns "FILE:LINE: " for a finding that was moved to the origin.
func (o Origin) where() string {
	if line, _ := o.Position(); line > 0 && o.File != InventoryPart {
		return o.name() + ":" + strconv.Itoa(line) + ": "
	}
	return o.name() + ": "
}

// locate moves a finding to the line of a patch, where an editor and a pull request show it.
func (o Origin) locate(f inventory.Finding) inventory.Finding {
	if o.relative != "" {
		f.File = o.relative
		f.Line, f.Column = o.Position()
	}
	return f
}

func (o Origin) problem(n inventory.Node, hint, format string, args ...any) error {
	p := problem(n, o.field, inventory.RuleConfigPatch, hint, format, args...)
	p.Finding, p.located = o.locate(p.Finding), o.relative != ""
	p.cause = &patches.SettingError{Kind: o.findKind(), Path: o.Path, Err: p.cause}
	return p
}

// findKind returns the kind of the document around an origin of which only the line may be known.
func (o Origin) findKind() (kind string) {
	for e := range entriesOf(o.Data) {
		if e.Line <= o.Line {
			kind = e.Kind
		}
	}
	return kind
}

// first returns the first entry of a file that matches.
func (p Part) first(matches func(Entry) bool) (Origin, bool) { return originOf([]Part{p}, matches) }

var word = regexp.MustCompile(`\w+`)

// subjectOf returns the entry that a message of the library is most likely about: the key that it names, the value that
// it quotes, or else the entry with most of its words in the kind, the name and the path.
func (p Part) subjectOf(message string) Origin {
	if o, found := p.first(At(MainKind, pathInMessage.FindString(message)).isKeyOf); found {
		return o
	}
	words := word.FindAllString(strings.ToLower(message), -1)
	has := func(text string) bool { return slices.Contains(words, strings.ToLower(text)) }
	best, most := Origin{Part: p}, -1
	for e := range entriesOf(p.Data) {
		score := 0
		for _, name := range append([]string{e.Kind}, e.Path...) {
			if name != MainKind && has(name) {
				score += 2
			}
		}
		switch isHeader := len(e.Path) == 1 && slices.Contains(Header, e.Path[0]); {
		case e.Node.Value != "" && !isHeader && strings.Contains(message, strconv.Quote(e.Node.Value)):
			score += 100
		case isHeader && !e.IsKey && strings.Contains(message, e.Kind+"/"+e.Node.Value+":"):
			score++
		case !e.IsKey, isHeader && e.Path[0] != "kind":
			continue
		}
		if score > most {
			best, most = Origin{p, e}, score
		}
	}
	if most == 0 { // it is only the first line
		best.Place = Place{}
	}
	return best
}

var tabbed = regexp.MustCompile(`^ *\t`)

// unreadable returns the line about which the library has failed to load a patch, and a hint if there is a better one.
func (p Part) unreadable(err error) (_ Origin, hint string) {
	message := err.Error()
	if _, listing, unknown := strings.Cut(message, unknownKeys); unknown {
		paths := keyPaths(listing)
		if o, found := p.first(func(e Entry) bool { return e.IsKey && isUnknownKey(e.Place, paths) }); found {
			return o, ""
		}
	}
	line := 0
	if m := lineOfError.FindStringSubmatch(message); m != nil {
		line, _ = strconv.Atoi(m[1]) // 0 is the whole file
	}
	_, errYAML := DocumentsOf(p.Data)
	if broken, is := errors.AsType[atLine](errYAML); is && !wrongType.MatchString(message) {
		line = broken.line
		for i, text := range strings.Split(string(p.Data), "\n") {
			if i+1 >= line && tabbed.MatchString(text) { // the parser names the line where the value began
				return Origin{p, Entry{Line: i + 1}}, "indent with spaces: this line has a tab"
			}
		}
	}
	if line > 0 {
		return Origin{p, Entry{Line: line}}, ""
	}
	return p.subjectOf(message), ""
}

// isUnknownKey reports whether a key is at fault for one of the paths, each of which ends with a value.
func isUnknownKey(p Place, paths []string) bool {
	key := strings.Join(p.Path, ".")
	i := slices.IndexFunc(paths, func(path string) bool { return strings.HasPrefix(strings.ReplaceAll(path, "[]", "")+".", key+".") })
	if i < 0 || strings.ReplaceAll(paths[i], "[]", "") == key {
		return i >= 0
	}
	alone := &yaml.Node{Kind: yaml.MappingNode}
	if SetValue(alone, p.Path, &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}); p.Kind != MainKind {
		SetValue(alone, []string{"apiVersion"}, TextNode("v1alpha1"))
		SetValue(alone, []string{"kind"}, TextNode(p.Kind))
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
		if !validates || d.Kind() == MainKind {
			continue
		}
		if _, err := v.Validate(Metal{}, WithoutVersions); err != nil && strings.Contains(err.Error(), message) {
			if named, is := d.(interface{ Name() string }); is {
				return d.Kind() + "/" + named.Name() + ": "
			}
			return d.Kind() + ": "
		}
	}
	return ""
}

// findWarnedDocument returns where the named document with a warning was written.
func (j *judge) findWarnedDocument(message string) (Origin, bool) {
	for _, d := range j.provider.Documents() {
		v, validates := d.(config.Validator)
		named, hasName := d.(interface{ Name() string })
		if !validates || !hasName {
			continue
		}
		warnings, _ := v.Validate(Metal{}, WithoutVersions) // its errors have findings of their own
		if slices.ContainsFunc(warnings, func(warning string) bool { return strings.HasSuffix(message, warning) }) {
			return originOf(j.parts, namesDocument(d.Kind(), named.Name()))
		}
	}
	return Origin{}, false
}

// namesDocument returns a function that matches the name of a document.
func namesDocument(kind, name string) func(Entry) bool {
	return func(e Entry) bool {
		return e.Kind == kind && slices.Equal(e.Path, []string{"name"}) && e.Node.Value == name
	}
}

// culprit returns the user's patch since which Talos has an error.
func (j *judge) culprit(message string) (Part, bool) {
	if j.stages == nil {
		j.stages = j.replay()
	}
	for i, errs := range slices.Backward(j.stages) {
		if !slices.Contains(errs, message) {
			return j.parts[i+1], j.parts[i+1].File != InventoryPart
		}
	}
	return Part{}, false
}

// replay returns the errors of Talos before each patch.
func (j *judge) replay() (stages [][]string) {
	r := j.Of().Recipe
	if r == nil || len(j.parts) < 2 {
		return nil
	}
	c, err := Parse(r.Parts[0].Data)
	for i, p := range j.parts[1:] {
		if i > 0 {
			loaded, errLoad := configpatcher.LoadPatch(j.parts[i].Data)
			c, err = c.applyPatches(j.node, []patch{{Part: j.parts[i], steps: []configpatcher.Patch{loaded}}})
			err = errors.Join(errLoad, err)
		}
		if err != nil { // it has worked before
			return nil
		}
		var messages []string
		if p.File != InventoryPart {
			_, errs, _ := c.askTalos(j.node)
			for _, e := range errs {
				messages = append(messages, e.Error())
			}
		}
		stages = append(stages, messages)
	}
	return stages
}
