package talosnode

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// lifecycleService upgrades a node. Talos has it from 1.13 on.
type lifecycleService struct {
	machine.UnimplementedLifecycleServiceServer
	system *system
}

// Install is only for machines that are not installed. A configured machine is installed.
func (s *lifecycleService) Install(*machine.LifecycleServiceInstallRequest, grpc.ServerStreamingServer[machine.LifecycleServiceInstallResponse]) error {
	return status.Error(codes.AlreadyExists, "machine is already installed")
}

// Upgrade writes the other boot slot and streams the installer's output, with the exit code at the
// end. It neither resets the machine nor checks etcd. The installer outlives its client, and keeps
// the lock until it ends (Talos: lifecycle.go and container.go in internal/app/lifecycle).
func (s *lifecycleService) Upgrade(req *machine.LifecycleServiceUpgradeRequest, stream grpc.ServerStreamingServer[machine.LifecycleServiceUpgradeResponse]) error {
	sys, image := s.system, req.GetSource().GetImageName()
	if !sys.beginWriting() {
		return status.Error(codes.FailedPrecondition, "another installation/upgrade is already in progress")
	}
	if err := sys.refuseInstaller(imageIn(req.GetContainerd().GetNamespace(), image)); err != nil {
		sys.endWriting()
		return err
	}
	var (
		code   int32
		failed error
	)
	lines := make(chan string)
	sys.work.Go(func() {
		defer close(lines)
		defer sys.endWriting()
		code, failed = sys.runInstaller(image, nil, func(line string) { // siderolabs/talos#13967: the extra arguments are missing
			select {
			case lines <- line:
			case <-stream.Context().Done():
			}
		})
	})
	for {
		select {
		case <-stream.Context().Done():
			return stream.Context().Err()
		case line, open := <-lines:
			progress := &machine.LifecycleServiceInstallProgress{Response: &machine.LifecycleServiceInstallProgress_Message{Message: line}}
			if !open {
				if failed != nil {
					return failed
				}
				progress.Response = &machine.LifecycleServiceInstallProgress_ExitCode{ExitCode: code}
			}
			if err := stream.Send(&machine.LifecycleServiceUpgradeResponse{Progress: progress}); err != nil || !open {
				return err
			}
		}
	}
}

// refuseInstaller returns the reason why no installer starts for a caller that has the lock.
func (s *system) refuseInstaller(image storedImage) error {
	s.mu.Lock()
	pulled := s.images[image]
	s.mu.Unlock()
	switch {
	case !s.disk().Installed():
		return status.Error(codes.FailedPrecondition, "machine is not installed")
	case image.name == "":
		return status.Error(codes.InvalidArgument, "installer image name is required")
	case !pulled:
		return status.Errorf(codes.Internal, "upgrade failed: installer image %q not found in containerd store: image %q: not found", image.name, image.name)
	}
	return nil
}

func (s *system) beginWriting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writing {
		return false
	}
	s.writing = true
	return true
}

func (s *system) endWriting() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writing = false
}

// Upgrade is the older upgrade, which every version has. The node does everything by itself after
// it has answered, including the reset. It runs the same installer, but not under the lock of the
// newer call (Talos: Upgrade in internal/app/machined/internal/server/v1alpha1/v1alpha1_server.go).
func (s *machineService) Upgrade(_ context.Context, req *machine.UpgradeRequest) (*machine.UpgradeResponse, error) {
	sys, image := s.system, req.GetImage()
	if !sys.disk().Installed() {
		return nil, status.Error(codes.FailedPrecondition, "Talos is not installed")
	}
	if err := sys.registryHas(image); err != nil {
		return nil, fmt.Errorf("error validating installer image %q: %w", image, err)
	}
	if sys.self.controlPlane && !req.GetForce() && !req.GetPreserve() {
		if err := sys.etcdAllowsUpgrade(); err != nil {
			return nil, fmt.Errorf("error validating etcd for upgrade: %w", err)
		}
	}
	actor, name := newUUID(), "upgrade"
	if req.GetStage() {
		name = "stageUpgrade"
	}
	how := sys.kexecEnding()
	if req.GetRebootMode() == machine.UpgradeRequest_POWERCYCLE {
		how.kexec = false
	}
	sys.sequenceAfter(name, actor, how, func() error {
		if sys.node.cfg.Faults.UnmountFails && !req.GetStage() {
			return sys.rebootAfterFailure(name, actor, "error unmounting /var: device or resource busy")
		}
		code, err := sys.runInstaller(image, sys.extraArgs(), func(line string) { sys.writeKernelLog(strings.TrimSpace(line)) })
		switch {
		case err != nil:
			return err
		case code != 0:
			return sys.rebootAfterFailure(name, actor, fmt.Sprintf(`task "upgrade" failed: exit code %d`, code))
		}
		sys.refreshMeta() // ReloadMeta in Sequencer.Upgrade of v1alpha1_sequencer.go
		// The last task ends the sequence with an error that stands for the reboot (RebootError in runtime/errors.go).
		sys.publishFailure(name, actor, "unix.Reboot(45584543)")
		return sys.chooseSlot()
	})
	return &machine.UpgradeResponse{Messages: []*machine.Upgrade{{Ack: "Upgrade request received", ActorId: actor}}}, nil
}

// etcdAllowsUpgrade is the etcd check of the older upgrade.
func (s *system) etcdAllowsUpgrade() (err error) {
	s.cluster.read(func() {
		members := s.cluster.members()
		if len(members) == 2 {
			err = errors.New("etcd member count(2) is insufficient to maintain quorum if upgrade commences")
			return
		}
		for _, p := range members {
			if !p.serves {
				err = fmt.Errorf("etcd member %s is not healthy; all members must be healthy to perform an upgrade", p.hostname)
				return
			}
		}
	})
	return err
}
