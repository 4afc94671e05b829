package migrate

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/config/canonical"
	"github.com/talos-provision/provision/internal/config/legacy"
	"github.com/talos-provision/provision/internal/config/patches"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// The kinds that need special care.
const (
	installKind        = "UnattendedInstallConfig"
	authenticationKind = "KubeAuthenticationConfig"
	authorizerKind     = "KubeAuthorizerConfig"
	encryptionKind     = "KubeEtcdEncryptionConfig"
)

// attempt is the cluster after a migration in which some sections stay.
type attempt struct {
	*cluster
	kept  kept
	moved map[string]bool // the sections whose keys have moved in a patch
	texts map[*file]string
	added map[string]*newFile // by path

	outcomes  []outcome
	obstacles []obstacle
	defaults  []Default
}

// outcome is the config of a node after an attempt.
type outcome struct {
	node    *node
	config  machineconfig.Config
	form    canonical.Form
	changes []canonical.Change // without the inherent ones
	// inherent has the names of those.
	inherent  []string
	obstacles []obstacle
}

// stage says how far a config has got. An obstacle hides those of later stages.
type stage int

const (
	rendering stage = iota
	comparing
)

// obstacle is a reason not to write an attempt.
type obstacle struct {
	node  *node
	stage stage
	text  string
	// kind is set if the text names a setting that would change.
	kind string
}

func (o obstacle) reason() string {
	if o.kind != "" {
		return "moving it would change " + o.text
	}
	return "moving it would be an error: " + o.text
}

// describe names each obstacle once, with its nodes.
func describe(obstacles []obstacle) string {
	const limit = 20
	var lines []string
	nodes := map[string][]*node{}
	for _, o := range obstacles {
		text := o.text
		if o.kind != "" {
			text += " would change"
		}
		if nodes[text] = append(nodes[text], o.node); len(nodes[text]) == 1 {
			lines = append(lines, text)
		}
	}
	for i, text := range lines {
		lines[i] = namesOf(nodes[text], func(*node) bool { return true }) + ": " + text
	}
	if len(lines) > limit {
		lines = append(lines[:limit], fmt.Sprintf("and %d more", len(lines)-limit))
	}
	return "the migration would not keep the meaning of each config:\n  " + strings.Join(lines, "\n  ") +
		"\nChange or remove these settings in a commit of their own, or keep the contract: Talos 1.14 still reads v1alpha1"
}

// try makes an attempt, and proves it for some nodes. Further sections may stay, if their keys have no equivalent.
func (c *cluster) try(ctx context.Context, k kept, nodes []*node) (*attempt, error) {
	a := &attempt{cluster: c, kept: k, added: map[string]*newFile{}}
	err := a.rewrite()
	if err == nil {
		err = a.render(ctx, nodes)
	}
	for _, early := range []bool{true, false} {
		if err != nil || slices.ContainsFunc(a.obstacles, func(o obstacle) bool { return o.stage == rendering }) {
			break
		}
		var closed bool
		before := a.obstacles
		if closed, err = a.closeGaps(early); closed && err == nil {
			err = a.render(ctx, nodes)
		}
		if slices.ContainsFunc(a.obstacles, func(o obstacle) bool { return o.stage == rendering }) {
			a.obstacles = before // an error in a patch of ours would not tell the operator anything
			break
		}
	}
	return a, err
}

// rewrite moves the keys of all patches.
func (a *attempt) rewrite() error {
	results := map[*file]patches.Migrated{}
	for settled := false; !settled; {
		settled = true
		for _, f := range a.files {
			result, err := a.migrateFile(f)
			if err != nil {
				return err
			}
			for _, kind := range slices.Sorted(maps.Keys(result.Stuck)) {
				a.kept, settled = a.kept.with(sectionOf(kind), result.Stuck[kind]), false
			}
			results[f] = result
		}
	}
	if err := a.refuseFixed(); err != nil {
		return err
	}
	a.moved, a.texts = map[string]bool{}, map[*file]string{}
	var split []*file
	for _, f := range a.files {
		for _, kind := range results[f].Kinds {
			a.moved[sectionOf(kind)], a.texts[f] = true, results[f].Text
		}
		if results[f].ControlPlane != "" {
			split = append(split, f)
		}
	}
	first := slices.ContainsFunc(split, func(f *file) bool { return a.sharesKind(results[f].ControlPlane, split) })
	for _, f := range split {
		if err := a.placeControlPlane(f, results[f].ControlPlane, first); err != nil {
			return err
		}
	}
	return nil
}

var kindLine = regexp.MustCompile(`(?m)^kind: \w+$`)

// sharesKind reports whether another patch has a kind of a text, so that their order may matter.
func (a *attempt) sharesKind(text string, except []*file) bool {
	return slices.ContainsFunc(kindLine.FindAllString(text, -1), func(kind string) bool {
		return slices.ContainsFunc(a.files, func(f *file) bool { return !slices.Contains(except, f) && strings.Contains(a.textOf(f), kind) })
	})
}

// migrateFile returns the rewritten file. Stuck has the reason why each section must stay.
func (a *attempt) migrateFile(f *file) (patches.Migrated, error) {
	m := patches.Migration{Template: f.Template, Keep: a.kept.kinds(), Split: slices.ContainsFunc(f.readers, func(n *node) bool {
		return n.isWorker() || slices.ContainsFunc(n.slots, func(s *slot) bool { return s.anyRole && slices.Contains(s.files, f) })
	})}
	result, err := m.Apply(string(f.Text))
	if err != nil || f.fixed != "" {
		return a.inspectFixed(f, err)
	}
	for kind, key := range result.Stuck {
		result.Stuck[kind] = fmt.Sprintf("%s in %s cannot be moved to a document", key, shown(f.path()))
	}
	return result, nil
}

// migrated returns a node as the inventory has it after the attempt.
func (a *attempt) migrated(n *node) inventory.Node {
	next := n.Node
	if patches.FormOf(n.VersionContract) == patches.Legacy {
		next.VersionContract = Contract
	}
	var sections []string
	for _, s := range legacy.Sections() {
		if a.kept[s.Name] != "" {
			sections = append(sections, s.Name)
		}
	}
	if !slices.Equal(slices.Sorted(slices.Values(sections)), slices.Sorted(slices.Values(n.LegacySections))) {
		next.LegacySections = sections
	}
	return next
}

func (a *attempt) render(ctx context.Context, nodes []*node) error {
	a.outcomes, a.obstacles = make([]outcome, len(nodes)), nil
	err := a.forEach(ctx, nodes, func(i int, n *node) error {
		a.outcomes[i] = a.compare(n)
		return nil
	})
	for _, o := range a.outcomes {
		a.obstacles = append(a.obstacles, o.obstacles...)
	}
	slices.SortStableFunc(a.obstacles, func(x, y obstacle) int { return int(x.stage - y.stage) })
	return err
}

func (a *attempt) compare(n *node) outcome {
	config, findings, err := a.source.PreviewPatches(a.migrated(n), a.patchesOf(n))
	o := outcome{node: n, config: config}
	if err == nil {
		o.form, err = canonical.Of(config.Data(), canonical.Hardware{})
	}
	if err != nil {
		o.obstacles = []obstacle{{node: n, stage: rendering, text: messageOf(n, err)}}
		return o
	}
	for _, f := range findings {
		if f.Severity == inventory.Error && !slices.Contains(n.errors, f.Rule) {
			o.obstacles = append(o.obstacles, obstacle{node: n, stage: comparing, text: strings.ReplaceAll(f.Message, n.ID(), "the node")})
		}
	}
	for _, c := range canonical.Diff(n.form, o.form) {
		if c.Inherent {
			o.inherent = append(o.inherent, c.String())
			continue
		}
		o.changes, o.obstacles = append(o.changes, c), append(o.obstacles, obstacle{node: n, stage: comparing, text: a.nameOf(c), kind: c.Kind})
	}
	return o
}
