package redfishtest

import "time"

// Progress is how far a machine that is on has booted.
type Progress int32

// The values of Progress.
const (
	// KernelRuns means that the firmware has handed the machine over to an operating system.
	KernelRuns Progress = iota
	// SelfTest is the power-on self-test.
	SelfTest
	// InFirmware means that a UEFI program such as iPXE runs, or that there was nothing to boot.
	InFirmware

	poweredOff
)

// ProgressReporter is a [Machine] that knows how far it has booted. Any other machine runs a kernel
// as soon as [Config].POST is over.
type ProgressReporter interface {
	// Progress may be called at any time. It must not call the service.
	Progress() Progress
}

// progressNames has BootProgress.LastState of DMTF's ComputerSystem 1.13, and PostState as HPE's
// "Master the Redfish Server States" describes it.
var progressNames = map[Progress]struct{ lastState, postState string }{
	poweredOff: {"None", "PowerOff"},
	SelfTest:   {"MemoryInitializationStarted", "InPost"},
	InFirmware: {"SystemHardwareInitializationComplete", "InPostDiscoveryComplete"},
	KernelRuns: {"OSRunning", "FinishedPost"},
}

// progress returns how far the machine has booted. The caller holds the lock.
func (s *Service) progress() Progress {
	reporter, reports := s.machine.(ProgressReporter)
	switch {
	case !s.machine.Powered():
		return poweredOff
	case !s.onAt.IsZero() && time.Since(s.onAt) < s.config.POST:
		return SelfTest
	case reports:
		return reporter.Progress()
	}
	return KernelRuns
}

// inPOST reports whether the firmware has the machine. For an iLO, POST lasts while any UEFI program
// runs ("Master the Redfish Server States"). The caller holds the lock.
func (s *Service) inPOST() bool {
	p := s.progress()
	return p == SelfTest || p == InFirmware
}

func (s *Service) bootProgress() Document {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Document{"LastState": progressNames[s.progress()].lastState}
}

// takePostState returns the progress of a System in the words of an iLO, whose own BootProgress
// always says OSRunning (check_redfish#170).
func takePostState(system Document) string {
	standard, _ := system["BootProgress"].(Document)
	system["BootProgress"] = Document{"LastState": progressNames[KernelRuns].lastState}
	for _, names := range progressNames {
		if standard["LastState"] == names.lastState {
			return names.postState
		}
	}
	return "Unknown"
}
