package talosnode

import (
	"context"
	"fmt"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/internal/clock"
)

// stageOf maps a sequence to the stage that the machine shows meanwhile.
var stageOf = map[string]runtime.MachineStage{
	"reboot": runtime.MachineStageRebooting, "shutdown": runtime.MachineStageShuttingDown,
	"reset": runtime.MachineStageResetting, "upgrade": runtime.MachineStageUpgrading,
	"stageUpgrade": runtime.MachineStageUpgrading,
}

// sequence runs one of the node's sequences, which ends this boot in the given way. If one is
// running already, the second is not started, and only an event tells so.
func (s *system) sequence(name, actor string, how ending) {
	s.sequenceAfter(name, actor, how, func() error { return nil })
}

// sequenceAfter first does the work in the background. If the work fails, the sequence ends and the
// node continues.
func (s *system) sequenceAfter(name, actor string, how ending, work func() error) {
	s.mu.Lock()
	busy := s.running != ""
	if !busy {
		s.running, s.progress.stage = name, stageOf[name]
	}
	s.mu.Unlock()
	if busy {
		s.events.publish(&machine.SequenceEvent{
			Sequence: name, Action: machine.SequenceEvent_NOOP,
			Error: &common.Error{Code: common.Code_LOCKED, Message: "sequence not started: locked"},
		}, actor)
		return
	}
	s.events.publish(&machine.SequenceEvent{Sequence: name, Action: machine.SequenceEvent_START}, actor)
	s.setStopping(true)
	s.work.Go(func() {
		if err := work(); err != nil {
			s.events.publish(&machine.SequenceEvent{
				Sequence: name, Action: machine.SequenceEvent_STOP, Error: &common.Error{Code: common.Code_FATAL, Message: err.Error()},
			}, actor)
			s.mu.Lock()
			s.running, s.progress.stage = "", runtime.MachineStageUnknown
			s.mu.Unlock()
			s.setStopping(false)
			return
		}
		s.events.publish(&machine.SequenceEvent{Sequence: name, Action: machine.SequenceEvent_STOP}, actor)
		s.finish(how)
	})
}

// publishFailure reports the error of a task (Talos v1.13.9, Run in v1alpha1_controller.go).
func (s *system) publishFailure(sequence, actor, cause string) {
	message := fmt.Sprintf("sequence failed: error running phase 9 in %s sequence: task 1/1: failed, %s", sequence, cause)
	s.events.publish(&machine.SequenceEvent{
		Sequence: sequence, Action: machine.SequenceEvent_NOOP, Error: &common.Error{Code: common.Code_FATAL, Message: message},
	}, actor)
}

// rebootAfterFailure is what machined does when a sequence has failed: it counts down, and resets the machine (Talos
// v1.13.9, handle in internal/app/machined/main.go). It returns when the boot has ended.
func (s *system) rebootAfterFailure(sequence, actor, cause string) error {
	const countdown = 10 * time.Second
	s.writeKernelLog("[talos] task " + sequence + " (1/1): failed: " + cause)
	s.publishFailure(sequence, actor, cause)
	if err := clock.Sleep(s.life, countdown); err != nil {
		return err
	}
	s.finish(ending{kind: endsInReset})
	<-s.life.Done()
	return s.life.Err()
}

// setStopping tells the cluster of a sequence. It stops the pods before etcd, so that the node can still
// resign the VIP (Talos: StopAllPods in v1alpha1_sequencer_tasks.go).
func (s *system) setStopping(stopping bool) {
	if s.cluster != nil {
		s.cluster.change(func() { s.self.stopping = stopping })
	}
	s.refresh()
}

// Reboot resets the machine after it has answered.
func (s *machineService) Reboot(_ context.Context, req *machine.RebootRequest) (*machine.RebootResponse, error) {
	actor := newUUID()
	how := s.system.kexecEnding()
	if req.GetMode() != machine.RebootRequest_DEFAULT {
		how.kexec = false
	}
	s.system.sequenceAfter("reboot", actor, how, func() error {
		if s.system.node.cfg.Faults.ShutdownHangs {
			<-s.system.life.Done()
			return s.system.life.Err()
		}
		return s.system.chooseSlot()
	})
	return &machine.RebootResponse{Messages: []*machine.Reboot{{ActorId: actor}}}, nil
}

// chooseSlot decides which system boots after an upgrade. With the fault UpgradeRollsBack, the new
// system reverts to the old one.
func (s *system) chooseSlot() error {
	if !s.node.cfg.Faults.UpgradeRollsBack {
		return nil
	}
	return s.node.cfg.Disk.Update(func(d *DiskState) {
		if d.Unproven {
			revert(d)
		}
	})
}

// Shutdown switches the machine off.
func (s *machineService) Shutdown(context.Context, *machine.ShutdownRequest) (*machine.ShutdownResponse, error) {
	actor := newUUID()
	s.system.sequence("shutdown", actor, ending{kind: endsInPowerOff})
	return &machine.ShutdownResponse{Messages: []*machine.Shutdown{{ActorId: actor}}}, nil
}
