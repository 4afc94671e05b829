package talosnode

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// machineService implements the emulated part of MachineService. All other calls are Unimplemented,
// as they are in maintenance mode of 1.12 and older. From 1.13 on, a real node also answers a
// reader's diagnostic calls (Dmesg, Memory, …), which are not all emulated.
type machineService struct {
	machine.UnimplementedMachineServiceServer
	system *system
}

// Version returns the version tag. In maintenance mode of 1.12 and older, the access rules refuse
// the call.
func (s *machineService) Version(context.Context, *emptypb.Empty) (*machine.VersionResponse, error) {
	return &machine.VersionResponse{Messages: []*machine.Version{{
		Version:  &machine.VersionInfo{Tag: s.system.version, Os: "linux", Arch: "amd64"},
		Platform: s.system.platform(),
		Features: &machine.FeaturesInfo{Rbac: true},
	}}}, nil
}

// Dmesg streams the lines that Talos writes to the kernel log about an installation. The lines are
// copied from machined 1.13.9.
func (s *machineService) Dmesg(_ *machine.DmesgRequest, stream grpc.ServerStreamingServer[common.Data]) error {
	s.system.mu.Lock()
	lines := slices.Clone(s.system.log)
	s.system.mu.Unlock()
	for _, line := range lines {
		if err := stream.Send(&common.Data{Bytes: []byte("user: warning: [" + s.system.since.UTC().Format(time.RFC3339) + "]: " + line + "\n")}); err != nil {
			return err
		}
	}
	return nil
}

// Hostname returns the node's name.
func (s *machineService) Hostname(context.Context, *emptypb.Empty) (*machine.HostnameResponse, error) {
	s.system.mu.Lock()
	defer s.system.mu.Unlock()
	return &machine.HostnameResponse{Messages: []*machine.Hostname{{Hostname: s.system.hostname}}}, nil
}

// ServiceList returns the services and their states.
func (s *machineService) ServiceList(context.Context, *emptypb.Empty) (*machine.ServiceListResponse, error) {
	s.system.mu.Lock()
	defer s.system.mu.Unlock()
	list := &machine.ServiceList{}
	for _, one := range s.system.services() {
		list.Services = append(list.Services, one.info(s.system.since, s.system.node.cfg.Faults.CrashedAt))
	}
	return &machine.ServiceListResponse{Messages: []*machine.ServiceList{list}}, nil
}

// bootIDFile changes with every boot.
const bootIDFile = "/proc/sys/kernel/random/boot_id"

// Read streams one of the few emulated files (Talos: Read in
// internal/app/machined/internal/server/v1alpha1/v1alpha1_server.go).
func (s *machineService) Read(req *machine.ReadRequest, stream grpc.ServerStreamingServer[common.Data]) error {
	files := map[string]string{
		bootIDFile:      s.system.bootID + "\n",
		"/proc/cmdline": s.system.args.String() + "\n",
		"/proc/uptime":  fmt.Sprintf("%.2f %.2f\n", time.Since(s.system.since).Seconds(), 0.0),
	}
	if req.GetPath() == etcdDatabase && s.system.needControlPlane("read") == nil && s.system.hasEtcdData() {
		pages, err := s.system.database()
		if err != nil {
			return err
		}
		files[etcdDatabase] = string(pages)
	}
	if cfg := &s.system.node.cfg; req.GetPath() == defaultEntryFile && !cfg.GRUB && cfg.Container == nil && s.system.disk().Installed() {
		files[defaultEntryFile] = efiVariable(s.system.disk().defaultEntry(false))
	}
	if path.Base(req.GetPath()) == "mountinfo" {
		s.system.addMountinfo(files)
	}
	if strings.HasPrefix(req.GetPath(), "/run/udev/") {
		files = s.system.poolFiles()
	}
	content, found := files[req.GetPath()]
	if !found {
		return status.Errorf(codes.NotFound, "stat %s: no such file or directory", req.GetPath())
	}
	return stream.Send(&common.Data{Bytes: []byte(content)})
}

// Rollback makes the slot that is not the default the next one to boot, and resets the machine. After
// an installation, that is the one that runs (Talos: revert in sdboot/sdboot.go and grub/revert.go).
func (s *machineService) Rollback(context.Context, *machine.RollbackRequest) (*machine.RollbackResponse, error) {
	switch alone := s.system.disk().PreviousVersion == ""; {
	case alone && s.system.node.cfg.GRUB:
		return nil, status.Error(codes.Unknown, "cannot rollback to \"\", label does not exist")
	case alone:
		return nil, status.Error(codes.Unknown, "previous UKI not found")
	}
	if err := s.system.node.cfg.Disk.Update(revert); err != nil {
		return nil, err
	}
	s.system.sequence("reboot", newUUID(), ending{kind: endsInReset})
	return &machine.RollbackResponse{Messages: []*machine.Rollback{{}}}, nil
}
