package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/talos-provision/provision/internal/clock"
)

// Manifest is an object to install.
type Manifest struct {
	Object *unstructured.Unstructured
	// Public means that the object is known to have no secret, so that messages may quote the API's answers about it.
	// Otherwise they only have fields and reasons, because an answer can repeat values (I9). A Secret is never public.
	Public bool
	// Confidential overrides Public.
	Confidential bool
}

// quotable reports whether messages may quote what the API says about the object.
func (m Manifest) quotable() bool {
	return m.Public && !m.Confidential && m.Object.GetKind() != "Secret"
}

// InstallOptions are the settings of Install.
type InstallOptions struct {
	// Manager is the field manager.
	Manager string
	// Step names the bootstrap step in an annotation of each object. With it, a rerun tells the step's fields from those of
	// a successor that has the same Manager, and moves them if Manager has changed. It may be empty.
	Step string
	// Namespace is for objects that need one and have none. It is created if it is missing.
	Namespace string
	// Retry is the pause between two attempts.
	Retry time.Duration
}

// Ready returns an error unless the API server has finished starting.
func (c *Cluster) Ready(ctx context.Context) error {
	err := c.requests.Get().AbsPath("/readyz").Do(ctx).Error()
	if _, answers := errors.AsType[*apierrors.StatusError](err); answers && !apierrors.IsUnauthorized(err) {
		return fmt.Errorf("the API server at %s is not ready", c.endpoint) // its answer lists dozens of checks
	} else if err != nil {
		return c.publicFailure(ctx, "query "+c.endpoint, err)
	}
	return nil
}

// Install applies objects with server-side apply, and deletes none. Namespaces and CRDs come first, and the CRDs must be
// established. It retries what may succeed later, such as an object whose CRD or webhook an operator has yet to start, until
// ctx ends. tell gets each new reason to wait.
func (c *Cluster) Install(ctx context.Context, manifests []Manifest, o InstallOptions, tell func(string)) error {
	return c.InstallWithWarnings(ctx, manifests, o, tell, func(string) {})
}

// InstallWithWarnings is Install. warn gets the API's warnings, and the fields of other managers that were overwritten.
func (c *Cluster) InstallWithWarnings(ctx context.Context, manifests []Manifest, o InstallOptions, tell, warn func(string)) error {
	left := slices.SortedStableFunc(slices.Values(manifests), func(a, b Manifest) int {
		return cmp.Compare(stageOf(a.Object.GetKind()), stageOf(b.Object.GetKind()))
	})
	var reason error
	for {
		next, obstacle := c.installOnce(ctx, left, o, warn)
		switch _, final := errors.AsType[rejection](obstacle); {
		case obstacle == nil, final:
			return obstacle
		case ctx.Err() != nil: // the obstacle is only the end of the time
			return cmp.Or(reason, obstacle)
		case reason == nil || reason.Error() != obstacle.Error():
			tell(fmt.Sprintf("%d of %d objects are applied; %v", len(manifests)-len(next), len(manifests), obstacle))
		}
		if left, reason = next, obstacle; clock.Sleep(ctx, o.Retry) != nil {
			return reason
		}
	}
}

// installOnce returns what is left to apply, and the first reason. It goes on after an object that has to wait, because
// a later one may be what it waits for.
func (c *Cluster) installOnce(ctx context.Context, manifests []Manifest, o InstallOptions, warn func(string)) (left []Manifest, first error) {
	if err := c.createNamespace(ctx, o); err != nil {
		return manifests, err
	}
	known := newResources(c)
	for i, m := range manifests {
		if len(left) > 0 && isDefinition(left[0]) && !isDefinition(m) {
			return append(left, manifests[i:]...), first
		}
		err := c.installOne(ctx, known, m, o, warn)
		if _, final := errors.AsType[rejection](err); final || errors.Is(err, ErrUnreachable) || err != nil && ctx.Err() != nil {
			return append(left, manifests[i:]...), err
		}
		if err != nil {
			left, first = append(left, m), cmp.Or(first, err)
		}
	}
	return left, first
}

const kindCRD = "CustomResourceDefinition"

func isDefinition(m Manifest) bool { return stageOf(m.Object.GetKind()) <= stageOf(kindCRD) }

// createNamespace does not apply it, which would remove the labels that the same manager has set.
func (c *Cluster) createNamespace(ctx context.Context, o InstallOptions) error {
	if o.Namespace == "" {
		return nil
	}
	var namespace unstructured.Unstructured
	namespace.SetGroupVersionKind(schema.GroupVersionKind{Version: "v1", Kind: "Namespace"})
	namespace.SetName(o.Namespace)
	_, err := c.objects.Resource(schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}).Create(ctx, &namespace, metav1.CreateOptions{FieldManager: o.Manager})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return c.publicFailure(ctx, "create the namespace "+o.Namespace, err)
	}
	return nil
}

func (c *Cluster) installOne(ctx context.Context, known resources, m Manifest, o InstallOptions, warn func(string)) error {
	p, err := c.prepare(ctx, known, m, o)
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("%s needs a CRD for %s that the cluster does not have", p.name, m.Object.GetAPIVersion())
	} else if err != nil {
		return err
	}
	conflicts, unchecked := c.conflictsOf(ctx, p)
	if err := c.migrateManager(ctx, p); err != nil {
		return err
	}
	var warnings []string
	applied, err := p.client.Apply(context.WithValue(ctx, warningsKey{}, &warnings), p.object.GetName(), p.object, metav1.ApplyOptions{FieldManager: o.Manager, Force: true})
	if err != nil {
		return c.applyFailure(ctx, p.name, p.quotable, err)
	}
	if unchecked != nil {
		warn("fields of other managers may have been overwritten: " + unchecked.Error())
	}
	for _, conflict := range conflicts {
		warn(conflict.String())
	}
	for _, text := range warnings {
		warn(describeWarning(p.name, text, p.quotable))
	}
	if p.object.GetKind() == kindCRD && !established(applied) {
		return errors.New(p.name + " is not established")
	}
	return nil
}

func established(crd *unstructured.Unstructured) bool {
	conditions, _, _ := unstructured.NestedSlice(crd.Object, "status", "conditions")
	return slices.ContainsFunc(conditions, func(c any) bool {
		condition, _ := c.(map[string]any)
		return condition["type"] == "Established" && condition["status"] == "True"
	})
}
