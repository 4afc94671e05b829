package rollout

import (
	"context"
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/talos"
)

// A control plane creates the new objects of its manifests as soon as it tries a config, and a rollback does not delete them
// (Talos: controllers/k8s/manifest_apply.go).

// manifestObjects names the objects in the manifests of the node. known is false if it does not tell.
func (n *node) manifestObjects(ctx context.Context, host string) (names []string, known bool) {
	objects, err := n.r.o.Talos.Manifests(ctx, host)
	for _, fields := range objects {
		object := unstructured.Unstructured{Object: fields}
		names = append(names, object.GetKind()+" "+strings.TrimPrefix(object.GetNamespace()+"/"+object.GetName(), "/"))
	}
	return names, err == nil || errors.As(err, new(*talos.MissingManifestsError))
}

// describeKeptSettings reads the node back after its rollback. It returns a sentence about what the kernel has kept, or "".
func (n *node) describeKeptSettings(ctx context.Context, host string) string {
	kept := n.r.o.Configs.ListKeptKeys(n.record.Node)

	for _, key := range n.r.o.Configs.Drift(ctx, n.record.Node, host, n.record.Target.String()).Pending {
		if key.Effect == compare.EffectReboot {
			kept = append(kept, key.Path)
		}
	}

	if len(kept) == 0 {
		return ""
	}

	return "; until it reboots, its kernel keeps " + strings.Join(kept, ", ")
}

// leftovers must be called before the rollback. It returns a sentence about the objects that stay, or "".
func (n *node) leftovers(ctx context.Context, host string) string {
	if !n.trial.changesManifests {
		return ""
	}
	now, known := n.manifestObjects(ctx, host)
	if !known || !n.trial.objectsKnown {
		return "; objects that Talos has created from its new manifests stay in the cluster"
	}
	if now = slices.DeleteFunc(now, func(name string) bool { return slices.Contains(n.trial.objects, name) }); len(now) == 0 {
		return ""
	}
	const named = 20
	if len(now) > named {
		now = append(now[:named], "and more")
	}
	return "; Talos may have created these objects of its new manifests, which stay in the cluster: " + strings.Join(now, ", ")
}

var leftoversHint = advice.Format("if you revert the manifests, then delete their objects with %s, or with kubectl before Talos 1.13", advice.ConfigApply.OnCluster("--manifests", "prune"))
