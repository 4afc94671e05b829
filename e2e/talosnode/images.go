package talosnode

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// imageService manages images. Talos has it from 1.13 on (internal/app/images).
type imageService struct {
	machine.UnimplementedImageServiceServer
	system *system
}

// storedImage is an image in the namespace of Kubernetes' pods, or else in that of Talos' services.
type storedImage struct {
	forPods bool
	name    string
}

func imageIn(namespace common.ContainerdNamespace, name string) storedImage {
	return storedImage{namespace == common.ContainerdNamespace_NS_CRI, name}
}

// imageSize is the size of every image.
const imageSize = 100 << 20

func digestOf(image string) string {
	if _, digest, pinned := strings.Cut(image, "@"); pinned {
		return digest
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(image)))
}

// storeImage pulls an image into a namespace.
func (s *system) storeImage(ctx context.Context, image storedImage) error {
	if err := s.registryHas(image.name); err != nil {
		return err
	}
	if err := s.awaitBuild(ctx, image.name); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.images[image] = true
	return nil
}

// imagesIn returns the sorted names of the images in a namespace.
func (s *system) imagesIn(namespace common.ContainerdNamespace) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for image := range s.images {
		if image == imageIn(namespace, image.name) {
			names = append(names, image.name)
		}
	}
	if namespace != common.ContainerdNamespace_NS_CRI && s.progress.etcdWaits && s.listsEtcd() && !s.progress.etcdPulls && s.progress.pulling.id != "etcd" && s.config.Machine().Type().IsControlPlane() {
		names = append(names, s.etcdImage())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// mirrorError returns why no mirror has an image, if the registry itself must not be asked. The names below .invalid
// are the only ones that do not resolve (Talos: RegistryEndpoints in internal/pkg/containers/image/resolver.go).
func mirrorError(cfg config.Provider, image string) (err error) {
	if cfg == nil {
		return nil
	}
	registry, _, nested := strings.Cut(image, "/")
	if !nested || !strings.ContainsAny(registry, ".:") && registry != "localhost" {
		registry = "docker.io"
	}
	mirror, found := cfg.RegistryMirrorConfigs()[registry]
	if !found {
		mirror, found = cfg.RegistryMirrorConfigs()["*"]
	}
	if !found || !mirror.SkipFallback() {
		return nil
	}
	for _, endpoint := range mirror.Endpoints() {
		u, bad := url.Parse(endpoint.Endpoint())
		if bad == nil && !strings.HasSuffix(u.Hostname(), ".invalid") {
			return nil
		}
		if err = bad; bad == nil {
			request := &url.Error{Op: "Head", URL: u.JoinPath("v2", image).Redacted(), Err: fmt.Errorf("dial tcp: lookup %s: no such host", u.Hostname())}
			err = fmt.Errorf("failed to resolve reference %q: failed to do request: %w", image, request)
		}
	}
	return err
}

// Pull fetches an image and returns its name.
func (s *imageService) Pull(req *machine.ImageServicePullRequest, stream grpc.ServerStreamingServer[machine.ImageServicePullResponse]) error {
	image := req.GetImageRef()
	if image == "" {
		return status.Error(codes.InvalidArgument, "image reference is required")
	}
	if err := s.system.storeImage(stream.Context(), imageIn(req.GetContainerd().GetNamespace(), image)); err != nil {
		return status.Errorf(codes.Internal, "error pulling image: %v", err)
	}
	return stream.Send(&machine.ImageServicePullResponse{Response: &machine.ImageServicePullResponse_Name{Name: image}})
}

// ImagePull is the older call for the same.
func (s *machineService) ImagePull(ctx context.Context, req *machine.ImagePullRequest) (*machine.ImagePullResponse, error) {
	if err := s.system.storeImage(ctx, imageIn(req.GetNamespace(), req.GetReference())); err != nil {
		return nil, status.Errorf(codes.NotFound, "error pulling image: %v", err)
	}
	return &machine.ImagePullResponse{Messages: []*machine.ImagePull{{}}}, nil
}

// List streams the images of a namespace.
func (s *imageService) List(req *machine.ImageServiceListRequest, stream grpc.ServerStreamingServer[machine.ImageServiceListResponse]) error {
	for _, name := range s.system.imagesIn(req.GetContainerd().GetNamespace()) {
		if err := stream.Send(&machine.ImageServiceListResponse{Name: name, Digest: digestOf(name), Size: imageSize}); err != nil {
			return err
		}
	}
	return nil
}

// ImageList is the older call for the same.
func (s *machineService) ImageList(req *machine.ImageListRequest, stream grpc.ServerStreamingServer[machine.ImageListResponse]) error {
	for _, name := range s.system.imagesIn(req.GetNamespace()) {
		if err := stream.Send(&machine.ImageListResponse{Name: name, Digest: digestOf(name), Size: imageSize}); err != nil {
			return err
		}
	}
	return nil
}

// Remove deletes an image from a namespace.
func (s *imageService) Remove(_ context.Context, req *machine.ImageServiceRemoveRequest) (*emptypb.Empty, error) {
	image := imageIn(req.GetContainerd().GetNamespace(), req.GetImageRef())
	s.system.mu.Lock()
	defer s.system.mu.Unlock()
	if !s.system.images[image] {
		return nil, status.Errorf(codes.NotFound, "image %s not found", image.name)
	}
	delete(s.system.images, image)
	return &emptypb.Empty{}, nil
}
