package talos

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// EtcdEmpty reports whether a control plane is proven to have no data of etcd, and to wait for a
// bootstrap or for members to join. It is false for a worker.
//
// Up to Talos 1.14, the state Preparing alone proves nothing, because Talos pulls the image before it looks at the data
// or at a bootstrap that it was told (siderolabs/talos, services/etcd.go, PreFunc). So the image must
// be there, the folder of the data must be empty, and the service must still be Preparing after that.
// Since 1.15, the node reports the phase of its membership, and pulls the image only afterwards.
func (a Admin) EtcdEmpty(ctx context.Context, host string) (empty bool, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		membership, err := readMembership(ctx, c)
		if err != nil {
			return callError(ctx, "checking the etcd data", host, err)
		}

		proof := []condition{etcdPrepares, hasEtcdImage, lacksEtcdData, etcdPrepares}
		if membership != nil {
			proof = []condition{lacksBootstrapRequest, etcdAwaitsCluster, lacksEtcdData, etcdAwaitsCluster}
		}

		for _, holds := range proof {
			yes, err := holds(ctx, c)
			if err != nil {
				return callError(ctx, "checking the etcd data", host, err)
			}
			if !yes {
				return nil
			}
		}
		empty = true
		return nil
	})
	return empty, err
}

// condition is something that a node is asked to confirm.
type condition func(context.Context, *session) (bool, error)

func etcdPrepares(ctx context.Context, c *session) (bool, error) {
	services, _, err := listServices(ctx, c)
	return slices.ContainsFunc(services, func(s Service) bool {
		// An etcd that is about to start is in the same state.
		return s.ID == "etcd" && s.State == "Preparing" && s.Message != "Creating service runner"
	}), err
}

func hasEtcdImage(ctx context.Context, c *session) (bool, error) {
	image, err := readServiceImage(ctx, c, "etcd")
	if err != nil {
		return false, err
	}
	return hasSystemImage(ctx, c, image)
}

// readServiceImage is for etcd and the kubelet.
func readServiceImage(ctx context.Context, c *session, service string) (string, error) {
	if service == string(Kubelet) {
		spec, err := safe.StateGetByID[*k8s.KubeletSpec](ctx, c.State(), k8s.KubeletID)
		if err != nil {
			return "", err
		}

		return spec.TypedSpec().Image, nil
	}

	spec, err := safe.StateGetByID[*etcd.Spec](ctx, c.State(), etcd.SpecID)
	if err != nil {
		return "", err
	}

	return spec.TypedSpec().Image, nil
}

func hasSystemImage(ctx context.Context, c *session, image string) (bool, error) {
	names, err := namesIn(c.ImageService().List(ctx, &machine.ImageServiceListRequest{Containerd: systemImages()}))
	if status.Code(err) == codes.Unimplemented {
		//nolint:staticcheck // Talos 1.12 and older have no other call
		names, err = namesIn(c.MachineService().ImageList(ctx, &machine.ImageListRequest{Namespace: systemImages().GetNamespace()}))
	}
	return slices.ContainsFunc(names, func(name string) bool { return isImage(name, image) }), err
}

// isImage reports whether containerd stores a reference under this name. It adds the default
// registry and tag, and leaves out a tag that stands beside a digest.
func isImage(name, reference string) bool {
	if _, digest, pinned := strings.Cut(reference, "@"); pinned {
		return strings.HasSuffix(name, "@"+digest)
	}
	return strings.HasSuffix("/"+name, "/"+reference) || strings.HasSuffix("/"+name, "/"+reference+":latest")
}

// lacksEtcdData reports whether the listing of etcd's folder has only the folder itself.
func lacksEtcdData(ctx context.Context, c *session) (bool, error) {
	files, err := receiveAll(c.MachineService().List(ctx, &machine.ListRequest{Root: constants.EtcdDataPath}))
	return len(files) == 1 && files[0].GetIsDir() && files[0].GetError() == "", err
}

// stream is the answer of a call that lists something.
type stream[T any] interface{ Recv() (T, error) }

func receiveAll[T any](from stream[T], err error) ([]T, error) {
	var all []T
	for err == nil {
		var one T
		if one, err = from.Recv(); err == nil {
			all = append(all, one)
		}
	}
	if errors.Is(err, io.EOF) {
		return all, nil
	}
	return nil, err
}

func namesIn[T interface{ GetName() string }](from stream[T], err error) ([]string, error) {
	all, err := receiveAll(from, err)
	names := make([]string, len(all))
	for i, one := range all {
		names[i] = one.GetName()
	}
	return names, err
}
