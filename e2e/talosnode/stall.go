package talosnode

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/talos-provision/provision/internal/clock"
)

// This file has the boots that wait for a disk or an image.

// stallRetry stands in for the backoff of Talos' retries.
const stallRetry = 200 * time.Millisecond

// mountUserDisks returns when each disk of machine.disks is mounted, and false if the boot ends first. The task has no timeout
// (Talos: MountUserDisks in v1alpha1_sequencer_tasks.go, and controllers/block/user_disk_config.go).
func (s *system) mountUserDisks() bool {
	const task = "mountUserDisks"

	s.logTask(task, "starting")

	for _, disk := range s.active().Machine().Disks() {
		volume := block.NewVolumeStatus(block.NamespaceName, disk.Device()+"-1")

		for {
			err := s.probeUserDisk(disk.Device())
			modify(s, volume, func(r *block.VolumeStatus) {
				*r.TypedSpec() = block.VolumeStatusSpec{Phase: block.VolumePhaseReady, Type: block.VolumeTypePartition}
				if err != nil {
					r.TypedSpec().Phase = block.VolumePhaseFailed
					r.TypedSpec().ErrorMessage = err.Error()
				}
			})
			s.advance(func(p *progress) { p.paused = err != nil })

			if err == nil {
				break
			}
			if clock.Sleep(s.life, stallRetry) != nil {
				return false
			}
		}
	}

	s.logTask(task, "done, 1ms")

	return true
}

// probeUserDisk finds the EFI partition if the name has gone to the system disk (controllers/block/internal/volumes/format.go).
func (s *system) probeUserDisk(name string) error {
	i := slices.IndexFunc(s.devices, func(d Device) bool { return d.answersTo(name) })

	switch {
	case i < 0:
		return nil
	case s.devices[i].Path == s.disk().Device:
		return errors.New("filesystem type mismatch: vfat != xfs")
	case s.node.cfg.DiskError != nil:
		return s.node.cfg.DiskError(s.devices[i].Path)
	}

	return nil
}

// pullServiceImage reports whether a service gets its image. Talos logs each new error, and gives up after its timeout
// (PullWithRetriesAndTimeout in internal/pkg/containers/image/pull.go, and PreFunc of services/etcd.go and kubelet.go).
func (s *system) pullServiceImage(id, image string) bool {
	const pullTimeout = 20 * time.Minute

	deadline := time.Now().Add(cmp.Or(s.node.cfg.Faults.PullTimeout, pullTimeout))

	for isFirst := true; ; isFirst = false {
		err := s.findPullError(image)
		if err == nil {
			if !isFirst {
				s.advance(func(p *progress) { p.pulling = service{} })
			}

			return true
		}

		err = fmt.Errorf("failed to pull image %q: %w", image, err)
		if isFirst {
			s.writeKernelLog("[talos] retrying error: " + err.Error())
			s.advance(func(p *progress) { p.pulling = service{id, statePreparing, "Running pre state"} })
		}

		if time.Now().After(deadline) {
			message := fmt.Sprintf("Failed to run pre stage: failed to pull image %q: 2 error(s) occurred:\n\t%v\n\ttimeout", image, err)
			s.advance(func(p *progress) { p.pulling = service{id, "Failed", message} })

			return false
		}

		if clock.Sleep(s.life, stallRetry) != nil {
			return false
		}
	}
}

// findPullError asks no registry once the node has the images of its services.
func (s *system) findPullError(image string) error {
	if !s.disk().LacksImages {
		return nil
	}

	if mirror := s.node.cfg.MirrorError; mirror != nil {
		if err := mirror(); err != nil {
			return fmt.Errorf("failed to resolve reference %q: failed to do request: %w", image, err)
		}
	}

	return mirrorError(s.active(), image)
}
