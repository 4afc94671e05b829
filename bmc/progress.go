package bmc

import (
	"context"
	"slices"
	"strings"
)

// BootProgress is how far a machine has booted, as its BMC shows it. Many BMCs show nothing or an old
// value, so it can explain a wait but proves nothing.
type BootProgress struct {
	Power PowerState
	// State is the BMC's own word, such as MemoryInitializationStarted or InPost. It may be empty.
	State string
}

// selfTestStates come from BootProgress.LastState and HPE's PostState. InPostDiscoveryComplete is not
// among them, because a machine with nothing to boot stays in it.
var selfTestStates = []string{
	"PrimaryProcessorInitializationStarted", "BusInitializationStarted", "MemoryInitializationStarted",
	"SecondaryProcessorInitializationStarted", "PCIResourceConfigStarted",
	"InPost", "InPostDiscoveryStart",
}

// SelfTest reports whether the machine is in its power-on self-test.
func (p BootProgress) SelfTest() bool {
	return p.Power != Off && slices.ContainsFunc(selfTestStates, func(s string) bool { return strings.EqualFold(s, p.State) })
}

// BootProgress reads how far the machine has booted.
func (c *Client) BootProgress(ctx context.Context) (BootProgress, error) {
	m, sys, err := c.look(ctx)
	if err != nil {
		return BootProgress{}, c.explain("read the boot progress", err)
	}
	return progressOf(m, sys), nil
}

func progressOf(m *machine, sys *systemDocument) BootProgress {
	const longest = 64 // bytes, more than any state has
	sources := m.vendor.progress
	if sources == nil {
		sources = []source{{in: inSystem, keys: []string{"BootProgress", "LastState"}}}
	}
	state, _ := find(sources, sys, nil)
	return BootProgress{Power: powerState(sys.PowerState), State: oneLine(state, longest)}
}
