package talosnode

import (
	"errors"

	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// installServing installs the system while the API answers with the cluster's certificates. Talos
// does this from 1.13 on, and also when the installation fails (observed on machined 1.13.9).
// Meanwhile the node is in the stage "installing". With the UnattendedInstallConfig of 1.14 it
// boots from memory while a controller installs it (siderolabs/talos, branch release-1.14,
// internal/app/machined/pkg/controllers/runtime/unattended_install.go).
func (n *Node) installServing(how ending) (goesOn, reset bool) {
	before := how.system
	sys := &system{
		node: n, act: before.act, mode: configured, version: before.version, schematic: before.schematic,
		args: before.args, devices: before.devices, config: how.config, installs: true,
	}
	sys.progress.stage = runtime.MachineStageInstalling
	if how.config.UnattendedInstallConfig() != nil {
		sys.progress.stage = runtime.MachineStageBooting
	}
	if err := sys.start(n.life); err != nil {
		n.log.Error("emulated Talos node cannot serve while it installs", "address", n.cfg.Address, "error", err)
		return false, false
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		goesOn, reset = n.install(how, sys.tellInstall)
		sys.end()
	}()
	if _, err := n.run(sys, func(error) {}); err != nil && sys.life.Err() == nil {
		n.log.Error("emulated Talos node does not serve while it installs", "address", n.cfg.Address, "error", err)
	}
	<-done
	return goesOn, reset
}

// tellInstall logs the progress of the installation. If it uses an UnattendedInstallConfig,
// tellInstall also publishes the phase.
func (s *system) tellInstall(phase runtime.UnattendedInstallPhase, err error) {
	line := "task install (1/1): starting"
	if err != nil {
		line = "task install (1/1): failed: " + err.Error()
	}
	s.mu.Lock()
	if installer, ran := errors.AsType[*installerError](err); ran {
		s.log = append(s.log, "running Talos installer "+s.version, "Error: "+installer.output)
	}
	s.log = append(s.log, "[talos] "+line)
	s.mu.Unlock()
	if s.active() == nil || s.active().UnattendedInstallConfig() == nil {
		return
	}
	modify(s, runtime.NewUnattendedInstallStatus(), func(r *runtime.UnattendedInstallStatus) {
		*r.TypedSpec() = runtime.UnattendedInstallStatusSpec{Image: s.active().UnattendedInstallConfig().InstallerImage(), Phase: phase}
		if err != nil {
			r.TypedSpec().Error = err.Error()
		}
	})
}

// installerError is that of an installer that has run. Talos only knows its exit code, and its output goes to the kernel log
// (Talos v1.14.1, RunInstallerContainer in internal/pkg/install/install.go).
type installerError struct{ output string }

func (*installerError) Error() string { return `task "upgrade" failed: exit code 1` }
