package bmc

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// BootProgress is how far a machine has booted, as its BMC shows it. Many BMCs show nothing or an old
// value, so it can explain a wait but proves nothing.
type BootProgress struct {
	Power PowerState
	// State is the BMC's own word, such as MemoryInitializationStarted or InPost. It may be empty.
	State string
}

// stageNames come from BootProgress.LastState, HPE's PostState, Dell's ServerStatus and Lenovo's SystemStatus. HPE's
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

// SelfTest reports whether the machine is in its power-on self-test.
func (p BootProgress) SelfTest() bool { return p.findStage() == bmcreport.InPOST }

// findStage ignores the state of a machine that is off, which is left from its last boot.
func (p BootProgress) findStage() bmcreport.Stage {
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

// BootProgress reads how far the machine has booted.
func (c *Client) BootProgress(ctx context.Context) (BootProgress, error) {
	m, sys, err := c.look(ctx)
	if err != nil {
		return BootProgress{}, c.explain("read the boot progress", err)
	}
	return progressOf(m.vendor, sys), nil
}

func progressOf(v vendor, sys *systemDocument) BootProgress {
	const longest = 64 // bytes, more than any state has
	sources := v.progress
	if sources == nil {
		sources = []source{standardProgress}
	}
	state, _ := find(sources, sys, nil)
	return BootProgress{Power: powerState(sys.PowerState), State: oneLine(state, longest)}
}
