package migrate

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

func (f *file) name() string {
	if f.Location.Command != nil {
		return fmt.Sprintf("%s (%s)", f.Location, f.Reference.Origin)
	}
	return shown(f.path())
}

// shows tells which values of a patch a replacement may repeat (I9). Those of a template differ between nodes.
func (f *file) shows(_ string, _ []string, value *yaml.Node) bool {
	return value.ShortTag() == "!!bool" || !f.Protected && !f.Template && !filepath.IsAbs(f.Reference.Written)
}

// legacyRoots returns the v1alpha1 documents of a text.
func legacyRoots(text []byte) (roots []*yaml.Node) {
	for d := range input.Documents(text) {
		if d.Err == nil && d.Root.Kind == yaml.MappingNode && valueAt(d.Root, "kind") == nil {
			roots = append(roots, d.Root)
		}
	}
	return roots
}

// inspectFixed keeps the sections that must stay because a patch cannot be rewritten. Those are all but the ones that Talos would
// refuse, and whose replacement the next run can compare.
func (a *attempt) inspectFixed(f *file, unreadable error) error {
	if errors.Is(unreadable, patches.ErrJSONPatch) {
		return refuse("%s cannot be rewritten: %v. %s", f.name(), unreadable, strategicRemedy(f))
	}
	if f.fixed == "" {
		f.fixed = unreadable.Error()
	}
	result, _ := patches.Migration{Keep: a.listUnmovedKinds()}.Apply(string(f.Filled)) // if that fails, the comparison finds its keys
	a.keepStuck(f, result)
	for _, root := range legacyRoots(f.Filled) {
		for _, row := range patches.Conflicts() {
			if valueAt(root, row.Path()...) == nil || a.kept.has(row.Kind) || a.isTooNew(row.Kind) {
				continue
			}
			r := patches.ToDocuments(root, []string{row.Key}, func(string, []string, *yaml.Node) bool { return true })
			if len(r.Notes) > 0 || strings.Contains(r.Text, "$patch") || patches.FormOf(f.readers[0].VersionContract) != patches.Legacy {
				a.kept.add(sectionOf(row.Kind), row.Key, fmt.Sprintf("%s has it, and cannot be rewritten: %s", f.name(), f.fixed))
			}
		}
	}
	return nil
}

// refuseFixed returns the remedy for each patch that cannot be rewritten, and has keys that conflict with the new documents.
func (a *attempt) refuseFixed() error {
	var remedies []string
	for _, f := range a.files {
		for _, root := range legacyRoots(f.Filled) {
			if keys := patches.Keys(root, func(c patches.Conflict) bool { return f.fixed != "" && !a.kept.has(c.Kind) }); len(keys) > 0 {
				remedies = append(remedies, fmt.Sprintf("%s cannot be rewritten: %s. %s", f.name(), f.fixed, a.remedy(f, root, keys)))
			}
		}
	}
	if len(remedies) == 0 {
		return nil
	}
	return refuse("%s\nThen run the command again", a.hideSecrets(strings.Join(remedies, "\n")))
}

func (a *attempt) remedy(f *file, root *yaml.Node, keys []string) string {
	if a.strangers[identify(f.Location)] != "" && f.Location.Command == nil {
		own := filepath.Join(filepath.Dir(a.addedFolder()), filepath.Base(f.path()))
		return fmt.Sprintf("Give %s a copy, and name that in its %s instead (%s):\n  %s", a.Cluster, f.Reference.Field, f.Reference.Origin,
			wording.Command("cp", shown(f.path()), shown(own)))
	}
	return fmt.Sprintf("Replace %s there, with your values for each %s: %s", strings.Join(keys, ", "), patches.Hidden, patches.ToDocuments(root, keys, f.shows).Hint())
}

// optionalReplacements returns a note for each patch that cannot be rewritten, and has keys that are merely deprecated.
func (a *attempt) optionalReplacements() (notes []string) {
	for _, f := range a.files {
		keep := a.listUnmovedKinds()
		for _, row := range patches.Conflicts() {
			keep = append(keep, row.Kind)
		}
		result, err := patches.Migration{Keep: keep}.Apply(string(f.Filled))
		if f.fixed == "" || err != nil || len(result.Kinds) == 0 {
			continue
		}
		notes = append(notes, fmt.Sprintf("%s has deprecated keys that still work, and cannot be rewritten: %s. These documents replace them:\n\n%s",
			f.name(), f.fixed, outline([]byte(result.Text), func(kind string) bool { return slices.Contains(result.Kinds, kind) })))
	}
	return notes
}

// beforePasting returns patches in which the documents that conflict with a config are keys again. An operator has then
// pasted a replacement, and the config is not valid with either contract yet.
func beforePasting(config machineconfig.Config, all []machineconfig.Patch) []machineconfig.Patch {
	legacy := legacyRoots(config.Data())
	all = slices.Clone(all)
	for i, p := range all {
		var texts []string
		for d := range input.Documents(p.Filled) {
			kind := valueAt(d.Root, "kind")
			if texts = append(texts, string(d.Text)); kind == nil || len(legacy) == 0 {
				continue
			}
			r := patches.ToLegacy([]*yaml.Node{d.Root}, func(string, []string, *yaml.Node) bool { return true })
			if len(r.Notes) == 0 && slices.ContainsFunc(patches.Conflicts(), func(c patches.Conflict) bool {
				return c.Kind == kind.Value && valueAt(legacy[0], c.Path()...) != nil
			}) {
				texts[len(texts)-1] = r.Text
			}
		}
		all[i].Text, all[i].Template, all[i].Protected = []byte(strings.Join(texts, "\n---\n")), false, p.Protected || p.Template
	}
	return all
}

// strategicRemedy returns the strategic patch for the operations of a JSON patch, as far as they have one.
func strategicRemedy(f *file) string {
	const byHand = "Rewrite it as a strategic merge patch, and run the command again"
	var operations []struct {
		Op, Path string
		Value    yaml.Node
	}
	if yaml.Unmarshal(f.Filled, &operations) != nil {
		return byHand
	}
	var texts []string
	for _, o := range operations {
		path := strings.Split(strings.TrimPrefix(o.Path, "/"), "/")
		for i, key := range path {
			if _, err := strconv.Atoi(key); err == nil || !slices.Contains([]string{"add", "replace", "remove"}, o.Op) {
				return byHand
			}
			path[i] = strings.NewReplacer("~1", "/", "~0", "~").Replace(key)
		}
		value := &o.Value
		if !f.shows("", nil, value) {
			value = scalar(patches.Hidden)
		}
		switch last := len(path) - 1; {
		case o.Op == "remove":
			texts = append(texts, encode(nest(path, deletion())))
		case path[last] == "-":
			texts = append(texts, encode(nest(path[:last], &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{value}})))
		case o.Op == "replace" && o.Value.Kind != yaml.ScalarNode:
			texts = append(texts, encode(nest(path, deletion())), encode(nest(path, value)))
		default:
			texts = append(texts, encode(nest(path, value)))
		}
	}
	return "Replace it with this strategic merge patch, check it with `provision config diff`, and run the command again:\n\n" + strings.Join(texts, "---\n")
}
