package talosnode

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// removedMember is the last line of an etcd that starts with the data of a member that its cluster
// has removed (etcd: server/etcdserver/server.go).
const removedMember = "the member has been permanently removed from the cluster"

// etcdImage returns the image of the node's etcd. The caller holds s.mu.
func (s *system) etcdImage() string {
	return cmp.Or(s.config.Cluster().Etcd().Image(), constants.EtcdImage+":"+constants.DefaultEtcdVersion)
}

// pullEtcd returns when etcd's image is there, and a bootstrap that was requested meanwhile is done.
// Talos pulls before it looks at the data, and the service is Preparing all the time (PreFunc in
// internal/app/machined/pkg/system/services/etcd.go).
func (s *system) pullEtcd() bool {
	if pull := s.node.cfg.PullEtcd; pull != nil && pull(s.life) != nil {
		return false
	}
	asked := false
	s.advance(func(p *progress) { asked, p.etcdPulls = p.bootstrapAsked, p.bootstrapAsked })
	if asked {
		s.becomeMember(true, false)
		s.advance(func(p *progress) { p.etcdPulls = false })
	}
	return true
}

// bootstrap reports whether the node takes a bootstrap, which it does as long as it has no data.
func (s *system) bootstrap() bool {
	if s.hasEtcdData() {
		return false
	}
	var pulls, again bool
	s.advance(func(p *progress) {
		pulls, again = p.etcdPulls, p.bootstrapAsked
		p.bootstrapAsked = pulls
	})
	if pulls && again {
		s.cluster.change(func() { s.cluster.bootstraps++ })
	}
	return pulls || s.becomeMember(true, false)
}

func (s *system) hasEtcdData() (has bool) {
	s.cluster.read(func() { has = s.self.etcd != 0 })
	return has || s.disk().EtcdMember != 0
}

// List lists a folder to a depth, beginning with the folder itself. There are only etcd's data and DiskState.HostFiles.
func (s *machineService) List(req *machine.ListRequest, stream grpc.ServerStreamingServer[machine.FileInfo]) error {
	files := s.system.disk().HostFiles
	if s.system.needControlPlane("list") == nil {
		if files = append(files, constants.EtcdDataPath); s.system.hasEtcdData() {
			files = append(files, etcdDatabase)
		}
	}
	var names []string
	for _, file := range files {
		for name := file; strings.HasPrefix(name+"/", req.GetRoot()+"/"); name = path.Dir(name) {
			if strings.Count(strings.TrimPrefix(name, req.GetRoot()), "/") <= max(int(req.GetRecursionDepth()), 1) {
				names = append(names, name)
			}
		}
	}
	if names == nil {
		return status.Errorf(codes.Unknown, "lstat %s: no such file or directory", req.GetRoot())
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		relative := cmp.Or(strings.TrimPrefix(name[len(req.GetRoot()):], "/"), ".")
		if err := stream.Send(&machine.FileInfo{Name: name, RelativeName: relative, IsDir: name == constants.EtcdDataPath || !slices.Contains(files, name)}); err != nil {
			return err
		}
	}
	return nil
}

// pulled returns the names of the images that the node has.
func (s *system) pulled() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	names := slices.Sorted(maps.Keys(s.images))
	if s.progress.etcdWaits && !s.progress.etcdPulls && s.config.Machine().Type().IsControlPlane() {
		names = append(names, s.etcdImage())
	}
	return names
}

// List streams the node's images.
func (s *imageService) List(_ *machine.ImageServiceListRequest, stream grpc.ServerStreamingServer[machine.ImageServiceListResponse]) error {
	for _, name := range s.system.pulled() {
		if err := stream.Send(&machine.ImageServiceListResponse{Name: name}); err != nil {
			return err
		}
	}
	return nil
}

// ImageList is the older call for the same.
func (s *machineService) ImageList(_ *machine.ImageListRequest, stream grpc.ServerStreamingServer[machine.ImageListResponse]) error {
	for _, name := range s.system.pulled() {
		if err := stream.Send(&machine.ImageListResponse{Name: name}); err != nil {
			return err
		}
	}
	return nil
}
