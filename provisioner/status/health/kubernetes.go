package health

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/talos"
)

// kubernetesVersions returns the version of each node's oldest component, as the plan of an upgrade counts it. It is empty
// where it is unknown, or the inventory names none. The cluster must have been observed.
func (r *Cluster) kubernetesVersions(ctx context.Context) []string {
	const parallel = 16
	oldest, objects := make([]string, len(r.nodes)), r.objects()
	var group errgroup.Group
	group.SetLimit(parallel)
	for i, n := range r.nodes {
		seen := r.seen.Nodes[i]
		if !seen.Talos.Reached || n.KubernetesVersion == "" {
			continue
		}
		group.Go(func() error {
			names := r.componentVersions(ctx, n.address())
			oldest[i] = oldestOf(append(names, objects[seen.Talos.Kubernetes.Name].Kubelet))
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	return oldest
}

// componentVersions returns nothing if they cannot be read, which takes the role os:admin.
func (r *Cluster) componentVersions(ctx context.Context, host string) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	specs, _ := r.admin.Components(ctx, host)
	for _, spec := range specs {
		names = append(names, talos.ImageVersion(spec.Image))
	}
	return names
}

func oldestOf(names []string) string {
	versions := make([]release.Version, 0, len(names))
	for _, name := range names {
		if v, err := release.ParseVersion(name); err == nil {
			versions = append(versions, v)
		}
	}
	if len(versions) == 0 {
		return ""
	}
	return slices.MinFunc(versions, release.Version.Compare).String()
}

func wantedKubernetes(n member) string { return oldestOf([]string{n.KubernetesVersion}) }
