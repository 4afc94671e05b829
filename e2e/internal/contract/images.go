package contract

import (
	"context"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"google.golang.org/grpc/codes"
)

func namespaceOfCRI(namespace common.ContainerdNamespace) *common.ContainerdInstance {
	return &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: namespace}
}

// hasImage succeeds if it is as wanted whether a namespace lists the image, with a digest and a size.
func (n node) hasImage(where *common.ContainerdInstance, name string, want bool) look {
	return n.call(func(ctx context.Context, c *client.Client) error {
		stream, err := c.ImageService().List(ctx, &machine.ImageServiceListRequest{Containerd: where})
		found := false
		for err == nil {
			var image *machine.ImageServiceListResponse
			image, err = stream.Recv()
			found = found || image.GetName() == name && image.GetDigest() != "" && image.GetSize() > 0
		}
		return expect(found, want, unlessEOF(err))
	})
}

func (s suite) imageNamespaces() {
	n := s.worker()
	system, pods := namespaceOfCRI(common.ContainerdNamespace_NS_SYSTEM), namespaceOfCRI(common.ContainerdNamespace_NS_CRI)
	var image string
	s.must("read the kubelet's image", func(ctx context.Context) error {
		r, err := get[*k8s.KubeletSpec](ctx, n, k8s.KubeletID)
		if err == nil {
			image = r.TypedSpec().Image
		}
		return err
	})
	s.must("the system has it", n.hasImage(system, image, true))
	s.must("the pods do not", n.hasImage(pods, image, false))
	s.eventually("pull it for the pods", n.call(func(ctx context.Context, c *client.Client) error {
		stream, err := c.ImageService().Pull(ctx, &machine.ImageServicePullRequest{Containerd: pods, ImageRef: image})
		for err == nil {
			_, err = stream.Recv()
		}
		return unlessEOF(err)
	}))
	s.must("the pods have it", n.hasImage(pods, image, true))
	remove := func(want codes.Code) look {
		return n.call(func(ctx context.Context, c *client.Client) error {
			_, err := c.ImageService().Remove(ctx, &machine.ImageServiceRemoveRequest{Containerd: pods, ImageRef: image})
			return expect(client.StatusCode(err), want, nil)
		})
	}
	s.must("remove it there", remove(codes.OK))
	s.must("the pods have lost it", n.hasImage(pods, image, false))
	s.must("it cannot be removed twice", remove(codes.NotFound))
	s.must("the system still has it", n.hasImage(system, image, true))
}
