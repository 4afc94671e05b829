package migrate

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// The kinds that need special care.
const (
	installKind        = "UnattendedInstallConfig"
	authenticationKind = "KubeAuthenticationConfig"
	serverKind         = "KubeAPIServerConfig"
	networkKind        = "KubeNetworkConfig"
	authorizerKind     = "KubeAuthorizerConfig"
	encryptionKind     = "KubeEtcdEncryptionConfig"
)

// attempt is the cluster after a migration in which some sections stay.
type attempt struct {
	*cluster
	kept  kept
	texts map[*file]string
	added map[string]*newFile // by path

	outcomes  []outcome
	obstacles []obstacle
	defaults  []Default
}

// outcome is the config of a node after an attempt.
type outcome struct {
	node   *node
	config machineconfig.Config
	// form is nil if the config cannot be rendered. expected is the old one with the changes that the migration announces.
	form, expected canonical.Form
	changes        []canonical.Change
	inherent       []string // the names of the announced changes
	findings       inventory.Findings
	rejected       []string // the kinds that Talos newly rejects
	obstacles      []obstacle
}

// try makes an attempt. Further sections may stay, if their keys have no equivalent.
func (c *cluster) try(ctx context.Context, staying kept) (*attempt, error) {
	a := &attempt{cluster: c, kept: staying, added: map[string]*newFile{}}
	if err := a.rewrite(); err != nil {
		return nil, err
	}
	if err := a.undoGeneratorChanges(); err != nil {
		return nil, err
	}
	if err := a.render(ctx); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(a.outcomes, func(o outcome) bool { return o.form == nil }) {
		// The other differences are no obstacles yet, because no patch has tried to remove them.
		a.keepRenderObstacles(nil)
		return a, nil
	}
	const passes = 2 // the second is for the nodes whose own patches override a layer of the first
	for range passes {
		before := a.obstacles
		if !a.restoreSettings() {
			break
		}
		if err := a.render(ctx); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(a.outcomes, func(o outcome) bool { return o.form == nil }) {
			a.keepRenderObstacles(before)
			break
		}
	}
	return a, nil
}

// keepRenderObstacles leaves only the obstacles of configs that cannot be rendered. An error in a patch of ours would tell the
// operator nothing, so the earlier obstacle that it was to remove takes its place.
func (a *attempt) keepRenderObstacles(earlier []obstacle) {
	a.obstacles = nil
	for _, o := range a.outcomes {
		if o.form != nil {
			continue
		}
		found := o.obstacles[0]
		if i := slices.IndexFunc(earlier, func(e obstacle) bool { return e.section == found.section }); i >= 0 {
			found = earlier[i]
		}
		a.obstacles = append(a.obstacles, found)
	}
}

// rewrite moves the keys of all patches.
func (a *attempt) rewrite() error {
	results, err := a.migrateFiles()
	if err == nil && !a.kept.has(serverKind) && slices.ContainsFunc(a.nodes, (*node).needsAuthenticator) {
		a.kept.add(sectionOf(serverKind), oidcSetting, "its document takes no oidc- flags")
		results, err = a.migrateFiles()
	}
	if err != nil {
		return err
	}
	if err := a.refuseFixed(); err != nil {
		return err
	}
	a.texts = map[*file]string{}
	var split []*file
	for _, f := range a.files {
		switch {
		case results[f].Empty:
			a.texts[f] = ""
		case len(results[f].Kinds) > 0:
			a.texts[f] = results[f].Text
		}
		if results[f].ControlPlane != "" {
			split = append(split, f)
		}
	}
	first := slices.ContainsFunc(split, func(f *file) bool { return a.sharesKind(results[f].ControlPlane, split) })
	for _, f := range split {
		if !a.placeControlPlane(f, results[f].ControlPlane, first) {
			return a.rewriteWithout(f, results[f].ControlPlane)
		}
	}
	return nil
}

// rewriteWithout keeps the sections of some documents that have no directory, and begins again.
func (a *attempt) rewriteWithout(f *file, documents string) error {
	reason := f.name() + " sets it for workers, which must not get its document, and for control planes that have no directory to themselves: " +
		"put it into a file that no worker reads"
	staying := len(a.kept)
	for _, kind := range kindsOf(documents) {
		a.kept.add(sectionOf(kind), kind, reason)
	}
	if len(a.kept) == staying {
		return refuse("%s cannot be written: %s", strings.Join(kindsOf(documents), ", "), reason)
	}
	clear(a.added)
	return a.rewrite()
}

var kindLine = regexp.MustCompile(`(?m)^kind: \w+$`)

// sharesKind reports whether another patch has a kind of a text, so that their order may matter.
func (a *attempt) sharesKind(text string, except []*file) bool {
	return slices.ContainsFunc(kindLine.FindAllString(text, -1), func(kind string) bool {
		return slices.ContainsFunc(a.files, func(f *file) bool { return !slices.Contains(except, f) && strings.Contains(a.textOf(f), kind) })
	})
}

// migrateFiles returns the rewritten files, and keeps the sections in which a key cannot move.
func (a *attempt) migrateFiles() (map[*file]patches.Migrated, error) {
	results := map[*file]patches.Migrated{}
	for staying := -1; staying < len(a.kept); {
		staying = len(a.kept)
		manifests := a.listManifests()
		for _, f := range a.files {
			result, err := a.migrationOf(f, manifests).Apply(string(f.Text))
			if err != nil || f.fixed != "" {
				result, err = patches.Migrated{}, a.inspectFixed(f, err)
			}
			if err != nil {
				return nil, err
			}
			a.keepStuck(f, result)
			results[f] = result
		}
	}
	return results, nil
}

func (a *attempt) keepStuck(f *file, result patches.Migrated) {
	for _, kind := range slices.Sorted(maps.Keys(result.Stuck)) {
		key := result.Stuck[kind]
		reason := fmt.Sprintf("%s in %s cannot be moved to a document", key, f.name())
		if f.Template && slices.ContainsFunc(patches.Table(), func(row patches.Conflict) bool { return row.Key == key }) {
			reason += " while one action prints it as a whole: write its keys out, and its lists with range"
		}
		a.kept.add(sectionOf(kind), key, reason)
	}
}

// migrated returns a node as the inventory has it after the attempt.
func (a *attempt) migrated(n *node) inventory.Node {
	next := n.Node
	if minorOf(n.VersionContract) < minorOf(a.contract) {
		next.VersionContract = a.contract
	}
	var sections []string
	for _, s := range inventory.LegacySections() {
		if a.kept.hasSection(s.Name) {
			sections = append(sections, s.Name)
		}
	}
	if !slices.Equal(slices.Sorted(slices.Values(sections)), slices.Sorted(slices.Values(n.LegacySections))) {
		next.LegacySections = sections
	}
	return next
}

func (a *attempt) render(ctx context.Context) error {
	a.outcomes, a.obstacles = make([]outcome, len(a.nodes)), nil
	err := a.forEach(ctx, a.nodes, func(i int, n *node) error {
		a.outcomes[i] = a.compare(n)
		return nil
	})
	for _, o := range a.outcomes {
		a.obstacles = append(a.obstacles, o.obstacles...)
	}
	return err
}

func (a *attempt) compare(n *node) outcome {
	config, findings, err := a.source.PreviewPatches(a.migrated(n), a.patchesOf(n))
	o := outcome{node: n, config: config, findings: findings, expected: n.form}
	if err == nil {
		o.form, err = canonical.Of(config.Data(), canonical.Hardware{})
	}
	if err != nil {
		o.obstacles = []obstacle{renderObstacle(n, err)}
		return o
	}
	o.expectEtcFiles()
	if a.movesAPIServer(n) {
		o.expectAuthenticationFile()
	}
	for _, c := range canonical.Diff(o.expected, o.form) {
		switch {
		case n.awaitsDisk() && patches.SectionAt(c.Kind, c.Path) == inventory.LegacyInstall:
		case n.isMadeUp() && losesAddressHostname(c): // a deletion in a shared layer would also take the hostnames of other new nodes
		case c.Inherent:
			o.inherent = append(o.inherent, c.String())
		default:
			o.changes = append(o.changes, c)
			o.obstacles = append(o.obstacles, obstacle{node: n, section: patches.SectionAt(c.Kind, c.Path), setting: a.nameOf(c)})
		}
	}
	o.rejected = slices.DeleteFunc(findRejectedKinds(config, n.TalosVersion), func(kind string) bool {
		return slices.Contains(n.rejected, kind) || n.awaitsDisk() && kind == installKind
	})
	o.obstacles = append(o.obstacles, findRejections(o)...)
	return o
}

// movesAPIServer reports whether a node gets the API server's documents with this attempt.
func (a *attempt) movesAPIServer(n *node) bool {
	return !n.isWorker() && !a.kept.has(serverKind) && !slices.Contains(n.config.Kinds(), serverKind)
}

// awaitsDisk reports whether a made-up node would get its install disk from a patch of its own.
func (n *node) awaitsDisk() bool { return n.isMadeUp() && n.form.Find(installKind, "") == nil }
