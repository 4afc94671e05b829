package kubernetes

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

func (u workloadClient) ReadStorage(ctx context.Context, own maintenance.Checks) workloads.Storage {
	return operators.ReadStorage(ctx, newOperatorReader(u.Cluster), own)
}

func (u workloadClient) FindUncheckedDrivers(ctx context.Context, own maintenance.Checks, nodes []string) ([]string, error) {
	return operators.FindUncheckedDrivers(ctx, newOperatorReader(u.Cluster), own, nodes)
}

func (u workloadClient) ReadClaims(ctx context.Context) (workloads.Claims, error) {
	return operators.ReadClaims(ctx, newOperatorReader(u.Cluster))
}

func (u workloadClient) ListHostPaths(ctx context.Context, node string) ([]string, error) {
	return operators.ListHostPaths(ctx, newOperatorReader(u.Cluster), node)
}

// operatorReader implements operators.Cluster for one goroutine.
type operatorReader struct {
	cluster *Cluster
	kinds   resources
	// rooms is empty until CanMove has read it.
	rooms *rooms
}

func newOperatorReader(c *Cluster) operatorReader {
	return operatorReader{cluster: c, kinds: newResources(c), rooms: &rooms{}}
}

func (r operatorReader) ListGroups(ctx context.Context) ([]string, error) {
	var list metav1.APIGroupList
	if err := r.kinds.read(ctx, "/apis", &list); err != nil {
		return nil, markForbidden(err)
	}

	names := make([]string, 0, len(list.Groups))
	for i := range list.Groups {
		names = append(names, list.Groups[i].Name)
	}

	return names, nil
}

func (r operatorReader) List(ctx context.Context, q operators.Query, visit func(*unstructured.Unstructured) error) error {
	resource, _, err := r.kinds.of(ctx, schema.GroupVersionKind{Group: q.Group, Kind: q.Kind})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return markForbidden(err)
	}

	client := r.cluster.objects.Resource(resource).Namespace(q.Namespace)
	err = eachPage(ctx, client, metav1.ListOptions{LabelSelector: q.Selector, FieldSelector: q.Fields}, func(page []unstructured.Unstructured) error {
		for i := range page {
			if err := visit(&page[i]); err != nil {
				return err
			}
		}

		return nil
	})
	if err != nil {
		return markForbidden(r.cluster.publicFailure(ctx, "list the objects of kind "+q.Kind, err))
	}

	return nil
}

func (r operatorReader) GetFromService(ctx context.Context, namespace, service, path string) ([]byte, error) {
	request := r.cluster.requests.Get().AbsPath("/api/v1/namespaces", namespace, "services", service, "proxy", path)
	body, err := request.MaxRetries(0).DoRaw(ctx)
	if err != nil {
		return nil, markForbidden(r.cluster.publicFailure(ctx, "ask the Service "+namespace+"/"+service, err))
	}

	return body, nil
}

func (r operatorReader) CanMove(ctx context.Context, pod *corev1.Pod) (bool, error) {
	if r.rooms.nodes == nil {
		read, err := r.cluster.readRooms(ctx)
		if err != nil {
			return false, markForbidden(err)
		}
		*r.rooms = read
	}

	return r.rooms.canMove(pod), nil
}

// markForbidden lets a caller outside this package recognize a missing permission.
func markForbidden(err error) error {
	if errors.Is(err, ErrForbidden) {
		return fmt.Errorf("%w: %w", workloads.ErrForbidden, err)
	}

	return err
}
