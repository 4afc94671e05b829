package migrate

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/setup/sops"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// The values of File.Action.
const (
	Create = "create"
	Change = "change"
	Remove = "remove"
)

// File is a file that a migration writes or removes.
type File struct {
	Path   string `json:"path"`
	Action string `json:"action"`
	// Protection is set for a file with secrets. Then only the Kinds of its documents are shown, instead of a Diff.
	Protection protection.Level `json:"protection,omitempty"`
	Kinds      []string         `json:"kinds,omitempty"`
	Diff       string           `json:"diff,omitempty"`
	// Recipients can decrypt a file of sops.
	Recipients []string `json:"recipients,omitempty"`

	before, after []byte // as they are stored
}

func (a *attempt) plan(ctx context.Context) (*Plan, error) {
	p := &Plan{Cluster: a.Cluster, VersionContract: a.contract, Nodes: len(a.realNodes()), Files: []File{}, Defaults: a.defaults, result: a}
	for _, path := range slices.Sorted(maps.Keys(a.added)) {
		f := a.added[path]
		if err := p.addFile(ctx, File{Path: path, Action: Create}, f.from, "", string(f.Text)); err != nil {
			return nil, err
		}
	}
	for _, f := range a.files {
		if err := p.addRewritten(ctx, f); err != nil {
			return nil, err
		}
	}
	changes, err := a.inventoryChanges()
	if err != nil {
		return nil, err
	}
	for _, c := range changes { // they come last, so that the inventory never names a missing file
		f := File{Path: shown(filepath.Join(a.Inventory, c.File)), Action: Change, before: c.Before, after: c.After}
		if f.Diff = wording.Diff(f.Path, string(input.Editable(c.Before)), string(c.After), 0); c.IsNew() { // other lines may have a BMC's password
			f.Action = Create
		}
		p.Files = append(p.Files, f)
	}
	if err := p.fileSet().Check(ctx); err != nil {
		return nil, refuse("%v", err)
	}
	p.describe()
	return p, nil
}

func (p *Plan) describe() {
	a := p.result
	diffs := make([]string, 0, len(p.Files))
	for _, f := range p.Files {
		diffs = append(diffs, f.Diff)
	}
	for i, diff := range strings.Split(a.hideSecrets(strings.Join(diffs, "\x00")), "\x00")[:len(diffs)] {
		p.Files[i].Diff = diff
	}
	p.Kept = a.listKept()
	for _, o := range a.outcomes {
		if !o.node.isMadeUp() {
			p.Inherent = append(p.Inherent, o.inherent...)
		}
	}
	slices.Sort(p.Inherent)
	p.Inherent = slices.Compact(p.Inherent)
	p.Notes = slices.Concat(a.optionalReplacements(), a.describeUnproven(), a.describeLostMerges(), a.findNewWarnings())
	if names := namesOf(a.nodes, func(n *node) bool { return n.pasted }); names != "" {
		p.Notes = append(p.Notes, "Patches of "+names+" already have documents that the old contract rejects. They were taken for the keys that they replace, "+
			"so only `provision config diff` shows whether they have the running values.")
	}
	if slices.ContainsFunc(p.Files, func(f File) bool { return f.Protection == protection.Ignored }) {
		p.Notes = append(p.Notes, "Git ignores some of the files. Copy them to each host that has the old ones, together with the commit.")
	}
}

func (p *Plan) addRewritten(ctx context.Context, f *file) error {
	change, text := File{Path: f.path(), Action: Change, before: f.stored}, p.result.textOf(f)
	switch {
	case text == string(f.Text):
		return nil
	case strings.TrimSpace(text) == "" && p.result.isDispensable(f):
		change.Action = Remove
	case strings.TrimSpace(text) == "" || f.Protected && len(kindsOf(text)) == 0 && input.Encrypted(f.stored):
		text, f = "# `provision config migrate` has left nothing in this patch. Delete it together with any line that names it.\n", &file{Patch: machineconfig.Patch{Text: f.Text, Protected: f.Protected}}
	}
	return p.addFile(ctx, change, f, string(f.Text), text)
}

// isDispensable reports whether the inventory can do without a file, and whether its folder would survive a commit.
func (a *attempt) isDispensable(f *file) bool {
	info, err := os.Lstat(f.path())
	if err != nil || !info.Mode().IsRegular() || machineconfig.GitIgnores(f.path()) {
		return false
	}
	return !slices.ContainsFunc(f.readers, func(n *node) bool {
		return slices.ContainsFunc(n.slots, func(s *slot) bool {
			stays := slices.ContainsFunc(s.files, func(other *file) bool { return strings.TrimSpace(a.textOf(other)) != "" }) ||
				slices.ContainsFunc(slices.Collect(maps.Keys(a.added)), func(path string) bool { return filepath.Dir(path) == s.folder })
			isOptional := s.folder != "" && strings.Contains(s.reference.Written, "{{")
			return slices.Contains(s.files, f) && !stays && !isOptional && !a.isUnlisted(n, s)
		})
	})
}

// isUnlisted reports whether the migration leaves nothing in the patches of a reference, and removes it from the inventory.
func (a *attempt) isUnlisted(n *node, s *slot) bool {
	isEmptied := func(f *file) bool {
		text, rewritten := a.texts[f]
		return rewritten && text == "" && !machineconfig.GitIgnores(f.path())
	}
	hasOthers := slices.ContainsFunc(n.slots, func(other *slot) bool { // an empty list would inherit another one
		return other.reference.Origin == s.reference.Origin && (other.folder != "" || slices.ContainsFunc(other.files, func(f *file) bool { return !isEmptied(f) }))
	})
	return s.folder == "" && len(s.files) == 1 && isEmptied(s.files[0]) && !strings.ContainsAny(s.reference.Written, "{*?[") && hasOthers
}

// addFile adds a patch that is protected like another file, which may be nil.
func (p *Plan) addFile(ctx context.Context, f File, like *file, before, after string) error {
	f.Path, f.after = shown(f.Path), []byte(after)
	if bytes.Contains(f.before, []byte("\r\n")) && !input.Encrypted(f.before) {
		f.after = bytes.ReplaceAll(f.after, []byte("\n"), []byte("\r\n"))
	}
	switch {
	case like == nil || !like.Protected:
		f.Diff = wording.Diff(f.Path, before, after, wording.UsualContext)
	case like.stored != nil: // otherwise only a comment is left of it
		f.Kinds = kindsOf(after)
		if err := f.protectLike(ctx, like); err != nil {
			return refuse("%s cannot get the secrets of %s: %v", f.Path, shown(like.path()), err)
		}
	}
	p.Files = append(p.Files, f)
	return nil
}

// protectLike keeps a file from everybody who cannot read the source of its values (I25).
func (f *File) protectLike(ctx context.Context, source *file) error {
	switch f.Protection = source.level; f.Protection {
	case protection.Sops:
		return f.encryptLike(ctx, source)
	case protection.Filter:
		if filter := protection.FilterOf(ctx, source.path()); protection.FilterOf(ctx, f.Path) != filter { // another one has another key
			return fmt.Errorf("it lacks their git filter: give it filter=%s in .gitattributes", filter)
		}
	default:
		f.Protection = protection.Ignored
	}
	return nil
}

func (f *File) encryptLike(ctx context.Context, source *file) error {
	if f.Action == Remove {
		return nil
	}
	plain := f.after
	asSource, err := sops.Rewrite(ctx, source.path(), source.stored, plain)
	if f.after = asSource; err == nil && f.Action == Create {
		f.after, err = sops.Rewrite(ctx, f.Path, asSource, plain)
	}
	if err != nil {
		return err
	}
	if err := sops.CheckNoWider(f.after, asSource); err != nil {
		return fmt.Errorf("%w: give both files the same rule in .sops.yaml", err)
	}
	f.Recipients = sops.Recipients(f.after)
	return nil
}

func kindsOf(text string) (kinds []string) {
	if len(legacyRoots([]byte(text))) > 0 {
		kinds = []string{canonical.Legacy}
	}
	for _, line := range kindLine.FindAllString(text, -1) {
		if kind := strings.TrimPrefix(line, "kind: "); !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// Write writes all files or none. It takes them back unless they give the configs that were compared.
func (p *Plan) Write(ctx context.Context) error {
	set := p.fileSet()
	set.Verify = func() error { return p.result.verify(ctx) }
	return set.Write(ctx, p.result.Inventory)
}

func (p *Plan) fileSet() *fileset.Set {
	set := new(fileset.Set)
	for _, f := range p.Files {
		if f.Action == Create && f.Protection == protection.Ignored {
			set.Ignore(filepath.Dir(f.Path), filepath.Base(f.Path))
		}
		if f.Action == Remove {
			f.after = nil
		}
		set.Add(fileset.File{Path: f.Path, Before: f.before, After: f.after, Secret: f.Protection != ""})
	}
	return set
}

// verify reads the written files as every other command does.
func (a *attempt) verify(ctx context.Context) error {
	tree, _, err := inventory.Load(a.Inventory)
	if err != nil {
		return err
	}
	written := map[string]inventory.Node{}
	for _, n := range tree.Nodes {
		written[n.ID()] = n
	}
	return a.forEach(ctx, a.realNodes(), func(i int, n *node) error {
		config, _, err := a.source.Read(written[n.ID()])
		if err != nil || config.Digest() == a.outcomes[i].config.Digest() {
			return err
		}
		form, err := canonical.Of(config.Data(), canonical.Hardware{})
		if changes := canonical.Diff(a.outcomes[i].form, form); err == nil && len(changes) > 0 {
			return fmt.Errorf("the written files would change %s of %s: run the command again if a patch has changed meanwhile", a.nameOf(changes[0]), n.ID())
		}
		return err
	})
}
