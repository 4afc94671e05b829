package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

func (u *Upgrade) kind() kinds.Kind { return kinds.Of(u.Software) }

// chooseTarget sets the target to the version in the request, to that of the unfinished run, or to that in the inventory.
func (u *Upgrade) chooseTarget(ctx context.Context) error {
	named, err := u.Request.Kind()
	u.Software = rollout.Software(named)
	switch kind := u.kind(); {
	case err != nil:
		return err
	case kind.Configures:
		u.follows = true
		if u.proposal == nil && !anyHasConfig(u.Tree.Nodes, u.Request.Cluster) {
			return api.Invalid(errors.New("no node of "+u.Request.Cluster+" has a machine config in the inventory: set secretsBundle or machineConfig"), "")
		}
		return nil
	case !kind.Versioned():
		u.follows = false // the inventory has no target for it
		return nil
	case u.Request.ToKubernetes == api.FromInventory:
		return u.followInventory("--kubernetes")
	case u.Request.ToKubernetes != "":
		return u.chooseKubernetes()
	case u.Request.To != "":
		if u.target, err = release.ParseVersion(u.Request.To); err != nil {
			return api.Invalid(fmt.Errorf("--to: %w", err), "")
		}
		return nil
	case u.Request.Continue:
		run, found, err := RunStore{u}.Run(ctx, u.Request.Cluster)
		if err != nil {
			return err
		}
		if !found || !run.Finished.IsZero() {
			return api.Invalid(errors.New("there is no unfinished upgrade of "+u.Request.Cluster+": start one without --continue"), "")
		}
		u.Software, u.target, u.follows = run.Software, run.Target, u.follows || run.Follows
		return nil
	}
	return u.followInventory("--to")
}

// versionOf returns the version that the inventory asks of a node, for this kind of rollout.
func (u *Upgrade) versionOf(n inventory.Node) string {
	n = u.desired(n)
	return kinds.ByVersion(u.kind(), n.TalosVersion, n.KubernetesVersion)
}

// followInventory sets the target to the version that the inventory has for all selected nodes. An error names the flag for
// another version.
func (u *Upgrade) followInventory(flag string) error {
	u.follows = true
	nodes, err := u.selectNodes()
	if err != nil {
		return err
	}
	byVersion := map[string][]string{}
	for _, n := range nodes {
		byVersion[u.versionOf(n)] = append(byVersion[u.versionOf(n)], n.Name)
	}
	versions := slices.Sorted(maps.Keys(byVersion))
	if len(versions) == 1 && versions[0] != "" {
		if u.target, err = release.ParseVersion(versions[0]); err != nil {
			return api.Invalid(fmt.Errorf("%s: %w", u.kind().Version, err), "")
		}
		return nil
	}
	groups := make([]string, 0, len(versions))
	for _, v := range versions {
		groups = append(groups, cmp.Or(v, "none")+": "+shorten(byVersion[v]))
	}
	return api.Invalid(fmt.Errorf("the nodes have different versions in the inventory (%s): specify the target with %s, or skip nodes with --exclude",
		strings.Join(groups, "; "), flag), "")
}

// shorten lists at most the first names.
func shorten(names []string) string {
	const shown = 8
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}
