package talosnode

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

// Paths in this file are those of siderolabs/talos v1.13.0 and v1.14.0-rc.1.

// Reset removes the node from its cluster and empties every disk with a system volume, or only the
// named partitions, and the named user disks. Then it resets the machine or switches it off.
func (s *machineService) Reset(ctx context.Context, req *machine.ResetRequest) (*machine.ResetResponse, error) {
	sys, actor := s.system, newUUID()
	if err := sys.checkUserDisks(req); err != nil {
		return nil, err
	}
	labels, err := sys.resetTargets(ctx, req)
	if err != nil {
		return nil, err
	}
	if sys.node.cfg.Container != nil {
		return sys.resetContainer(actor), nil
	}
	how := ending{kind: endsInPowerOff}
	if req.GetReboot() {
		how = sys.kexecEnding() // it finds no kernel if the whole disk is wiped
	}
	sys.sequenceAfter("reset", actor, how, func() error {
		if req.GetGraceful() && sys.cluster != nil {
			sys.leaveCluster()
		}
		if sys.cluster != nil {
			// A reset tells the discovery service, unlike a power cut, and stops etcd before it wipes anything
			// (Sequencer.Reset in internal/app/machined/pkg/runtime/v1alpha1/v1alpha1_sequencer.go).
			sys.cluster.change(func() {
				sys.self.undiscovered = true
				sys.self.serve(false)
			})
		}
		var err error
		switch {
		case req.GetMode() == machine.ResetRequest_USER_DISKS:
		case len(req.GetSystemPartitionsToWipe()) == 0:
			err = sys.node.destroy(WipeByReset, (*DiskState).reset)
		default:
			err = sys.node.destroy(WipeByReset, func(d *DiskState) []Partition { return d.wipeVolumes(labels, sys.act.dropsWiped) })
		}
		return errors.Join(err, sys.resetUserDisks(req.GetUserDisksToWipe()))
	})
	return &machine.ResetResponse{Messages: []*machine.Reset{{ActorId: actor}}}, nil
}

// resetTargets returns the partitions that a request names. Any volume with a partition will do, a user
// volume too. A directory is refused, since 1.14 only if EPHEMERAL is not wiped with it (Reset in
// internal/app/machined/internal/server/v1alpha1/v1alpha1_server.go).
func (s *system) resetTargets(ctx context.Context, req *machine.ResetRequest) (labels []string, err error) {
	named := req.GetSystemPartitionsToWipe()
	if len(named) > 0 && req.GetMode() == machine.ResetRequest_USER_DISKS {
		return nil, errors.New("reset failed: invalid input, wipe mode USER_DISKS doesn't support SystemPartitionsToWipe parameter")
	}
	const backing = constants.EphemeralPartitionLabel
	withBacking := slices.ContainsFunc(named, func(p *machine.ResetPartitionSpec) bool { return p.GetWipe() && p.GetLabel() == backing })
	for _, p := range named {
		label := p.GetLabel()
		volume, err := safe.StateGetByID[*block.VolumeStatus](ctx, s.resources, label)
		switch {
		case err != nil && !slices.Contains(movable, label): // the emulator does not publish system directories
			return nil, fmt.Errorf("failed to get volume status with label %q: %w", label, err)
		case err == nil && volume.TypedSpec().Location != "":
			if p.GetWipe() {
				labels = append(labels, label)
			}
		case !s.act.resetsDirectories || s.node.cfg.Container != nil:
			return nil, fmt.Errorf("failed to reset: volume %q is not located", label)
		case !withBacking:
			return nil, fmt.Errorf("failed to reset: volume %q resides on volume %q, and therefore %q cannot be wiped without wiping %q", label, backing, label, backing)
		}
	}
	return labels, nil
}

// wipeVolumes empties the partitions with these labels, and returns them. Since 1.12, Talos also deletes
// them from the partition table (VolumeWipeTarget.Wipe in internal/pkg/partition/wipe.go). The boot loader and
// META stay, so the node boots the installed Talos, and a new config does not run the installer
// (MachineState.Installed in internal/app/machined/pkg/runtime/v1alpha1/v1alpha1_state.go).
func (s *DiskState) wipeVolumes(labels []string, drops bool) (lost []Partition) {
	others := slices.Clone(s.Others)
	lost = s.drop(func(p Partition) bool { return slices.Contains(labels, p.Label) })
	if slices.Contains(labels, constants.StatePartitionLabel) {
		s.MachineConfig = nil
	}
	if slices.Contains(labels, constants.MetaPartitionLabel) {
		s.Meta = nil
	}
	if !drops {
		s.Others = others
		return lost
	}
	for _, p := range lost {
		s.Dropped = append(s.Dropped, p.Label)
	}
	return lost
}

// recreate provisions the volumes of a config after a reset has dropped some.
func (s *DiskState) recreate(devices []Device, cfg config.Config) {
	if slices.Contains(s.Dropped, constants.StatePartitionLabel) {
		s.Volume = newUUID()
	}
	s.Dropped = nil
	s.Provision(devices, cfg)
}

// leaveCluster removes the node from etcd and Kubernetes.
func (s *system) leaveCluster() {
	s.cluster.change(func() { s.self.etcd, s.self.etcdRuns, s.self.registered, s.self.ready = 0, false, false, false })
}
