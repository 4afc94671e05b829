// Package migrate rewrites a cluster's patches for the documents of Talos 1.14, and proves that every node's config keeps
// its meaning.
//
// An attempt moves the keys of each patch, renders every node, and writes what still differs into new patches. A section that
// cannot move, or whose move leaves a difference or an error, stays in v1alpha1, and the next attempt begins.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/config/canonical"
	"github.com/talos-provision/provision/internal/config/legacy"
	"github.com/talos-provision/provision/internal/config/patches"
	"github.com/talos-provision/provision/inventory"
)

// Contract is the version contract with the documents.
const Contract = string(patches.Documents)

// ErrRefused means that the cluster cannot be migrated as it is. No file has changed.
var ErrRefused = errors.New("no file was changed")

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// Options say what to migrate.
type Options struct {
	Cluster string
	// Inventory is the folder from which Nodes were loaded. They include those of other clusters.
	Inventory string
	Nodes     []inventory.Node
	// Progress is called for each rendered config, from several goroutines. It may be nil.
	Progress func()
}

// Plan is a migration that has been proven. It shows no secret.
type Plan struct {
	Cluster         string `json:"cluster"`
	VersionContract string `json:"versionContract"`
	// Nodes is how many configs were compared.
	Nodes int    `json:"nodes"`
	Files []File `json:"files"`
	// Kept are the sections that stay in v1alpha1.
	Kept []Kept `json:"kept,omitempty"`
	// Inherent are the settings that change with the form, whatever a patch says.
	Inherent []string `json:"inherent,omitempty"`
	// Defaults are those of the new contract that are switched off.
	Defaults []Default `json:"defaults,omitempty"`
	Notes    []string  `json:"notes,omitempty"`

	result *attempt
}

// consequences say what follows from each setting of Plan.Inherent.
var consequences = map[string]string{
	"KubeAPIServerConfig.(CA roots volume)":            "the API server mounts the node's trusted CA roots",
	"KubeAPIServerConfig.(authentication config file)": "the API server gets --authentication-config in place of --anonymous-auth",
	"KubeProxyConfig.(config file)":                    "kube-proxy reads a ConfigMap in place of flags, and its pods restart",
}

// Explain returns a sentence for each setting of Plan.Inherent.
func Explain(inherent []string) []string {
	texts := make([]string, 0, len(inherent))
	for _, setting := range inherent {
		texts = append(texts, cmp.Or(consequences[setting], setting))
	}
	return texts
}

// Kept is a section that stays in v1alpha1.
type Kept struct {
	Section string `json:"section"`
	Reason  string `json:"reason"`
}

// Default is a default of the new contract. Removing its documents from the file turns it on.
type Default struct {
	Kind   string `json:"kind"`
	File   string `json:"file"`
	Effect string `json:"effect"`
}

// Prepare returns the migration of a cluster, and writes nothing. A plan without files means that there is nothing to do.
func Prepare(ctx context.Context, o Options) (*Plan, error) {
	c, err := readCluster(ctx, o)
	if err != nil {
		return nil, err
	}
	a, err := c.search(ctx)
	if err != nil {
		return nil, err
	}
	return a.plan(ctx)
}

// kept has the reason for each section that stays, by its name.
type kept map[string]string

func sectionOf(kind string) string {
	name, _ := patches.SectionOf(kind)
	return name
}

func (k kept) has(kind string) bool { return k[sectionOf(kind)] != "" }

func (k kept) with(section, reason string) kept {
	more := maps.Clone(k)
	more[section] = cmp.Or(k[section], reason)
	return more
}

func (k kept) kinds() (kinds []string) {
	for _, row := range patches.Table() {
		if k.has(row.Kind) {
			kinds = append(kinds, row.Kind)
		}
	}
	return kinds
}

// search returns the first attempt without an obstacle. A refusal only names those that no section avoids by staying.
func (c *cluster) search(ctx context.Context) (*attempt, error) {
	const mostUnavoidable = 3 // each costs an attempt for every section
	var unavoidable []string
	a, err := c.try(ctx, kept{}, c.nodes)
	for err == nil && len(a.obstacles) > 0 {
		i := slices.IndexFunc(a.obstacles, func(o obstacle) bool { return !slices.Contains(unavoidable, o.text) })
		if i < 0 || len(unavoidable) == mostUnavoidable {
			return nil, refuse("%s", describe(a.obstacles))
		}
		var k kept
		if k, err = a.avoid(ctx, a.obstacles[i]); k != nil {
			a, err = c.try(ctx, k, c.nodes)
		} else {
			unavoidable = append(unavoidable, a.obstacles[i].text)
		}
	}
	return a, err
}

// avoid returns the sections of an attempt with one more, whose stay removes an obstacle. It returns nil if there is none.
func (a *attempt) avoid(ctx context.Context, first obstacle) (found kept, err error) {
	for _, section := range a.suspects(first) {
		k := a.kept.with(section, first.reason())
		next, err := a.try(ctx, k, []*node{first.node})
		if err != nil && !errors.Is(err, ErrRefused) {
			return nil, err
		}
		if err == nil && !slices.ContainsFunc(next.obstacles, func(o obstacle) bool { return o.text == first.text || o.stage < first.stage }) {
			found = k
			break
		}
	}
	return found, nil
}

// suspects returns the sections that have moved, beginning with those that an obstacle names.
func (a *attempt) suspects(o obstacle) (all []string) {
	var named, others []string
	for _, s := range legacy.Sections() { // the generator moves them
		if others = append(others, s.Name); slices.ContainsFunc(s.Kinds, func(kind string) bool { return canonical.SameSection(kind, o.kind) }) {
			named = append(named, s.Name)
		}
	}
	for _, row := range patches.Table() {
		if section := sectionOf(row.Kind); strings.Contains(o.text, row.Kind) || strings.Contains(o.text, row.Key) {
			named = append(named, section)
		} else if a.moved[section] {
			others = append(others, section)
		}
	}
	for _, section := range slices.Concat(named, others) {
		if a.kept[section] == "" && !slices.Contains(all, section) {
			all = append(all, section)
		}
	}
	return all
}
