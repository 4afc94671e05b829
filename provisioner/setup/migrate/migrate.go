// Package migrate rewrites a cluster's patches for the documents of its Talos, 1.14 or newer, and proves that every node's config keeps
// its meaning.
//
// An attempt moves the keys of each patch, and switches off what the new contract generates differently. It then renders
// every node, also those that could be added later, and writes what still differs into new patches. If a setting differs
// even then, or Talos rejects it, its section stays in v1alpha1, and the attempt is made again.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/talos-provision/provision/inventory"
)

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
	"CRICustomizationConfig.(fragment names)":          "the container runtime restarts, because its config fragment gets another name",
	"KubeEtcdEncryptionConfig.(given as a file)":       "the API server, controller manager and scheduler restart with new certificates",
	etcFileMount:      "each node that overwrites a file in /etc reboots, because the old file is a mount point until then",
	jwtAuthenticators: "the jwt authenticators of your KubeAuthenticationConfig take effect, in place of any oidc- flags",
}

// Explain returns a sentence for each setting of Plan.Inherent.
func Explain(inherent []string) []string {
	texts := make([]string, 0, len(inherent))
	for _, setting := range inherent {
		texts = append(texts, cmp.Or(consequences[setting], setting))
	}
	return texts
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
	a, err := c.migrate(ctx)
	if err != nil {
		return nil, err
	}
	return a.plan(ctx)
}

// migrate returns the attempt in which only the sections stay that have an obstacle.
func (c *cluster) migrate(ctx context.Context) (*attempt, error) {
	staying := kept{}
	for { // each round keeps another section, or is the last
		a, err := c.try(ctx, staying)
		if err != nil || len(a.obstacles) == 0 {
			return a, err
		}
		staying = maps.Clone(a.kept)
		for _, o := range a.obstacles {
			staying.add(o.section, o.setting, o.reason())
		}
		if len(staying) == len(a.kept) {
			return nil, refuse("%s", a.describeObstacles())
		}
	}
}
