package talos

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	timeapi "github.com/siderolabs/talos/pkg/machinery/api/time"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// largestProbeImage keeps a probe from unpacking a large image, in bytes. That of the kubelet is smaller.
const largestProbeImage = 256 << 20

// storedImage is an image that a node has in one namespace of its CRI containerd.
type storedImage struct {
	name, digest string
	size         int64
	namespace    common.ContainerdNamespace
}

func (i storedImage) registry() string {
	registry, _, _ := strings.Cut(i.name, "/")
	return registry
}

// otherNamespace is where the image is not stored.
func (i storedImage) otherNamespace() *common.ContainerdInstance {
	where := systemImages()
	if i.namespace == where.GetNamespace() {
		where.Namespace = common.ContainerdNamespace_NS_CRI
	}
	return where
}

// ProbeRegistries makes the node pull from each registry of which it has an image, and returns the results by registry.
// Talos retries a failing pull for 20 minutes, so timeout ends it.
//
// Talos does not pull an image that it has. So the smallest one is pulled into containerd's other namespace, where it shares
// its layers, and is removed again. Talos 1.12 and older cannot remove one, so they ask the registry for a missing tag.
func (a Admin) ProbeRegistries(ctx context.Context, host string, timeout time.Duration) (map[string]error, error) {
	results := map[string]error{}
	err := a.changeWithin(ctx, timeout+2*defaultCallTimeout, host, func(ctx context.Context, c *session) error {
		system, legacy, errSystem := listImages(ctx, c, common.ContainerdNamespace_NS_SYSTEM)
		pods, _, errPods := listImages(ctx, c, common.ContainerdNamespace_NS_CRI)
		if err := errors.Join(errSystem, errPods); err != nil {
			return callError(ctx, "listing the images", host, err)
		}
		probe := pullAgain
		if legacy {
			probe = pullMissingTag
		}
		var mu sync.Mutex
		var pulls sync.WaitGroup
		for _, image := range chooseProbeImages(append(system, pods...)) {
			pulls.Go(func() {
				err := probe(ctx, c, host, image, timeout)
				mu.Lock()
				defer mu.Unlock()
				results[image.registry()] = err
			})
		}
		pulls.Wait()
		return nil
	})
	return results, err
}

func listImages(ctx context.Context, c *session, namespace common.ContainerdNamespace) (images []storedImage, legacy bool, err error) {
	where := &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: namespace}
	listed, err := receiveAll(c.ImageService().List(ctx, &machine.ImageServiceListRequest{Containerd: where}))
	for _, image := range listed {
		images = append(images, storedImage{image.GetName(), image.GetDigest(), image.GetSize(), namespace})
	}
	if status.Code(err) != codes.Unimplemented {
		return images, false, err
	}
	//nolint:staticcheck // Talos 1.12 and older have no other call
	old, err := receiveAll(c.MachineService().ImageList(ctx, &machine.ImageListRequest{Namespace: namespace}))
	for _, image := range old {
		images = append(images, storedImage{image.GetName(), image.GetDigest(), image.GetSize(), namespace})
	}
	return images, true, err
}

// chooseProbeImages returns the smallest image of each registry that only one namespace has. It prefers the name with the
// digest, because a tag may have moved.
func chooseProbeImages(all []storedImage) (chosen []storedImage) {
	slices.SortFunc(all, func(a, b storedImage) int { return cmp.Or(cmp.Compare(a.size, b.size), cmp.Compare(b.name, a.name)) })
	for _, image := range all {
		inBoth := slices.ContainsFunc(all, func(o storedImage) bool { return o.digest == image.digest && o.namespace != image.namespace })
		covered := slices.ContainsFunc(chosen, func(o storedImage) bool { return o.registry() == image.registry() })
		if strings.Contains(image.name, "/") && image.digest != "" && image.size <= largestProbeImage && !inBoth && !covered {
			chosen = append(chosen, image)
		}
	}
	return chosen
}

var errPullTimeout = errors.New("the pull did not finish in time")

func pullAgain(ctx context.Context, c *session, host string, image storedImage, timeout time.Duration) error {
	pulling, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	where := image.otherNamespace()
	_, err := pullImage(pulling, c, host, image.name, where, nil)
	if err != nil {
		err = probeError(pulling, c, err)
	}
	copies, _, _ := listImages(ctx, c, where.GetNamespace())
	for _, stored := range copies {
		if stored.digest == image.digest { // one that stays is removed by the node's garbage collection
			_, _ = c.ImageService().Remove(ctx, &machine.ImageServiceRemoveRequest{Containerd: where, ImageRef: stored.name})
		}
	}
	return err
}

func pullMissingTag(ctx context.Context, c *session, host string, image storedImage, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	repository, _, _ := strings.Cut(image.name, "@")
	if colon := strings.LastIndexByte(repository, ':'); colon > strings.LastIndexByte(repository, '/') {
		repository = repository[:colon]
	}
	if err := pullLegacy(ctx, c, host, repository+":provision-probe", image.otherNamespace()); err != nil && !errors.Is(err, ErrImageNotFound) {
		return probeError(ctx, c, err)
	}
	return nil
}

// probeError removes the config's values, because containerd names the URL of the mirror (I9).
func probeError(ctx context.Context, c *session, err error) error {
	if ctx.Err() != nil {
		return errPullTimeout
	}
	return errors.New(shortenChain(redactorFor(ctx, c, "").clean(err.Error())))
}

// ProbeResolver returns nil if a name server answers the node. The only call that resolves a name and returns at once is the
// query of a time server. The name is new each time, so that no cache has it, and "no such host" is an answer.
func (a Admin) ProbeResolver(ctx context.Context, host string, timeout time.Duration) error {
	return a.callWithin(ctx, timeout, host, func(ctx context.Context, c *session) error {
		_, err := timeapi.NewTimeServiceClient(c.conn).TimeCheck(ctx, &timeapi.TimeRequest{Server: strings.ToLower(rand.Text()) + ".invalid."})
		s := status.Convert(err)
		switch unresolved := strings.Contains(s.Message(), "lookup ") && !strings.Contains(s.Message(), "no such host"); {
		case ctx.Err() != nil, unresolved:
			return errors.New("no name server answers")
		case s.Code() != codes.OK && s.Code() != codes.Unknown:
			return callError(ctx, "resolving a name", host, err)
		}
		return nil
	})
}

// HasFile reports whether a path exists on the node.
func (a Admin) HasFile(ctx context.Context, host, path string) (has bool, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		_, err := receiveAll(c.MachineService().List(ctx, &machine.ListRequest{Root: path}))
		if has = err == nil; has || isMissingFile(err) {
			return nil
		}
		return errors.New("listing a file of " + host + " failed: " + status.Code(err).String()) // its message has the path (I9)
	})
	return has, err
}
