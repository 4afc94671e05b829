package bmc

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// bootProgress is how far a machine has booted, as its BMC shows it. Many BMCs show nothing or an old
// value, so it can explain a wait but proves nothing.
type bootProgress struct {
	Power PowerState
	// State is the BMC's own word, such as MemoryInitializationStarted or InPost. It may be empty.
	State string
}

// stageNames come from bootProgress.LastState, HPE's PostState, Dell's ServerStatus and Lenovo's SystemStatus. HPE's
// InPostDiscoveryComplete and Lenovo's SystemRunningInUEFI are no self-test, because a machine with nothing to boot stays in them.
var stageNames = map[bmcreport.Stage][]string{
	bmcreport.InPOST: {
		"PrimaryProcessorInitializationStarted", "BusInitializationStarted", "MemoryInitializationStarted",
		"SecondaryProcessorInitializationStarted", "PCIResourceConfigStarted",
		"InPost", "InPostDiscoveryStart", "CollectingSystemInventory", dellUpdating, "SystemOn_StartingUEFI",
	},
	bmcreport.Halted: {
		"SetupEntered", "HaltedF1/F2Prompt", "EnteredF2Setup", "EnteredF11BootManager", "LCUSC", "SystemStoppedInUEFI", "SystemRunningInSetup",
	},
	bmcreport.NoBootDevice: {"HaltedF1/F2/F11Prompt"},
	bmcreport.PastPOST: {
		"SystemHardwareInitializationComplete", "OSBootStarted", "OSRunning", "InPostDiscoveryComplete", "FinishedPost", "OutOfPOST",
		"BootingOSOrInUndetectedOS", "OSBooted",
	},
}

var standardProgress = source{in: inSystem, keys: []string{"BootProgress", "LastState"}}

// findStage ignores the state of a machine that is off, which is left from its last boot.
func (p bootProgress) findStage() bmcreport.Stage {
	for stage, names := range stageNames {
		if p.Power != Off && slices.ContainsFunc(names, func(s string) bool { return strings.EqualFold(s, p.State) }) {
			return stage
		}
	}

	return bmcreport.StageUnknown
}

func (e *examination) readStage(ctx context.Context) bool {
	p := progressOf(e.vendor, e.sys)
	if e.vendor.readStage != nil {
		p.State = cmp.Or(e.vendor.readStage(ctx, e), p.State)
	}

	e.Stage = p.findStage()
	e.StageName = e.c.plain(p.State)

	return e.Stage != bmcreport.StageUnknown
}

func progressOf(v vendor, sys *systemDocument) bootProgress {
	const longest = 64 // bytes, more than any state has
	sources := v.progress
	if sources == nil {
		sources = []source{standardProgress}
	}
	state, _ := find(sources, sys, nil)
	return bootProgress{Power: powerState(sys.PowerState), State: oneLine(state, longest)}
}
