package hooks

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// objectCheck checks one or several Kubernetes objects. An expression must be true for each of them.
type objectCheck maintenance.Object

// run fails if there is no object, because the name may be misspelt.
func (o objectCheck) run(ctx context.Context, s *Set, _ []string) error {
	cluster, err := s.Kubernetes(ctx)
	if err != nil {
		return err
	}
	found, err := cluster.Find(ctx, kubernetes.Query{APIVersion: o.APIVersion, Kind: o.Kind, Namespace: o.Namespace, Name: o.Name, Selector: string(o.Selector)})
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return errors.New("there is no " + strings.Join(strings.Fields(fmt.Sprintf("%s %s %s", o.Kind, o.Name, o.Selector)), " "))
	}
	condition, err := o.Expression.Condition()
	if err != nil {
		return err
	}
	var first error
	failing := 0
	for _, object := range found {
		if err := condition.Holds(ctx, object.Object); err != nil {
			failing++
			if first == nil {
				first = fmt.Errorf("%s: %w", titleOf(object), err)
			}
		}
	}
	if failing > 1 {
		return fmt.Errorf("%d of %d objects fail, the first is %w", failing, len(found), first)
	}
	return first
}

// titleOf names an object for people, such as CephCluster rook-ceph/rook-ceph.
func titleOf(object unstructured.Unstructured) string {
	name := object.GetName()
	if object.GetNamespace() != "" {
		name = object.GetNamespace() + "/" + name
	}
	return object.GetKind() + " " + name
}
