package taloslab

import (
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/talos-provision/provision/internal/clock"
)

// refusedInContainer reports whether Talos has authorized the call, and refuses it only for its mode.
// With the header "nodes", apid puts the error into the answer.
func (e *exchange) refusedInContainer() bool {
	const refusal = "not supported in container mode"
	return strings.Contains(status.Convert(e.err).Message(), refusal) || len(e.answers) == 1 && strings.Contains(string(e.answers[0]), refusal)
}

// reboot and shutdown send SIGTERM, at which Talos stops its pods and services in order
// (runtime/v1alpha1/v1alpha1_controller.go).
func (r *relay) reboot(e *exchange) error {
	if !e.refusedInContainer() {
		return nil
	}
	r.hardware.reboot.Store(true)
	return errors.Join(r.talos.Signal(syscall.SIGTERM), e.answer(&machine.RebootResponse{Messages: []*machine.Reboot{{}}}))
}

func (r *relay) shutdown(e *exchange) error {
	if !e.refusedInContainer() {
		return nil
	}
	return errors.Join(r.talos.Signal(syscall.SIGTERM), e.answer(&machine.ShutdownResponse{Messages: []*machine.Shutdown{{}}}))
}

// forContainer returns the request for apid. A container would refuse the reset of a partition, which it does not have.
func (e *exchange) forContainer() []byte {
	var request machine.ResetRequest
	if e.method != machine.MachineService_Reset_FullMethodName || proto.Unmarshal(e.request, &request) != nil || !onlyEphemeral(&request) {
		return e.request
	}
	request.SystemPartitionsToWipe = nil
	data, _ := proto.Marshal(&request) // it was just unmarshalled
	return data
}

func onlyEphemeral(request *machine.ResetRequest) bool {
	named := request.GetSystemPartitionsToWipe()
	return len(named) == 1 && named[0].GetWipe() && named[0].GetLabel() == constants.EphemeralPartitionLabel
}

// reset adds the wipe and the reboot. In a container, Talos only stops.
func (r *relay) reset(e *exchange) error {
	var request machine.ResetRequest
	if err := proto.Unmarshal(e.request, &request); err != nil || e.err != nil {
		return err
	}
	r.hardware.wipeEphemeral.Store(onlyEphemeral(&request))
	r.hardware.wipe.Store(request.GetMode() != machine.ResetRequest_USER_DISKS && !onlyEphemeral(&request))
	r.hardware.reboot.Store(request.GetReboot())
	return nil
}

// applyConfiguration adds the reboot that ends an installation. A container would just go on booting.
func (r *relay) applyConfiguration(e *exchange) error {
	var request machine.ApplyConfigurationRequest
	if err := proto.Unmarshal(e.request, &request); err != nil || e.err != nil || request.GetDryRun() || r.hardware.fromDisk {
		return err
	}
	r.installing.Store(true)
	r.installs.Store(true)
	r.end()
	return nil
}

// install waits until Talos has saved its config, and then resets the machine.
func (p *proxy) install() {
	for {
		if _, err := configloader.NewFromBytes(p.hardware.config()); err == nil {
			break
		}
		if clock.Sleep(p.life, 50*time.Millisecond) != nil {
			return
		}
	}
	p.hardware.installed.Store(true)
	p.hardware.reboot.Store(true)
	_ = p.talos.Kill() // it may have lost its power
}
