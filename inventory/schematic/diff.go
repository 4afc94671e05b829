package schematic

import (
	"reflect"
	"slices"
	"strings"
)

// Diff is what differs between the schematic that a node runs and the one that it gets.
type Diff struct {
	AddedExtensions   []string `json:"addedExtensions,omitempty"`
	RemovedExtensions []string `json:"removedExtensions,omitempty"`
	AddedKernelArgs   []string `json:"addedKernelArgs,omitempty"`
	RemovedKernelArgs []string `json:"removedKernelArgs,omitempty"`
	// Other names the other keys that differ. Their values may be secret.
	Other []string `json:"other,omitempty"`
	// RunningUnknown means that the node does not report its schematic. All that the target has then counts as added.
	RunningUnknown bool `json:"runningUnknown,omitempty"`
	// TargetUnknown means that the inventory has only an ID. The lists are then empty.
	TargetUnknown bool `json:"targetUnknown,omitempty"`
}

// Compare returns the difference between two schematics with different IDs. nil means unknown.
func Compare(running, target *Schematic) Diff {
	c := Diff{RunningUnknown: running == nil, TargetUnknown: target == nil}
	if c.TargetUnknown {
		return c
	}
	if c.RunningUnknown {
		running = &Schematic{}
	}
	from, to := running.Customization, target.Customization
	c.AddedExtensions = without(to.SystemExtensions.OfficialExtensions, from.SystemExtensions.OfficialExtensions)
	c.RemovedExtensions = without(from.SystemExtensions.OfficialExtensions, to.SystemExtensions.OfficialExtensions)
	c.AddedKernelArgs, c.RemovedKernelArgs = without(to.ExtraKernelArgs, from.ExtraKernelArgs), without(from.ExtraKernelArgs, to.ExtraKernelArgs)
	for _, key := range []struct {
		name    string
		differs bool
	}{
		{"owner", running.Owner != target.Owner},
		{"overlay", !reflect.DeepEqual(running.Overlay, target.Overlay)},
		{"embeddedMachineConfiguration", from.EmbeddedMachineConfiguration != to.EmbeddedMachineConfiguration},
		{"meta", !slices.Equal(from.Meta, to.Meta)},
		{"bootloader", from.Bootloader != to.Bootloader},
		{"secureboot", from.SecureBoot != to.SecureBoot},
		{"diskImage", from.DiskImage != to.DiskImage},
	} {
		if key.differs {
			c.Other = append(c.Other, key.name)
		}
	}
	return c
}

func without(all, others []string) (rest []string) {
	for _, one := range all {
		if !slices.Contains(others, one) {
			rest = append(rest, one)
		}
	}
	return rest
}

// String describes the difference for people.
func (c Diff) String() string {
	if c.TargetUnknown {
		return "a different schematic, known only by its ID"
	}
	adds := "adds"
	if c.RunningUnknown {
		adds = "will have"
	}
	var parts []string
	for _, list := range []struct {
		what  string
		names []string
	}{
		{adds + " extensions", c.AddedExtensions}, {"removes extensions", c.RemovedExtensions},
		{adds + " kernel arguments", c.AddedKernelArgs}, {"removes kernel arguments", c.RemovedKernelArgs},
		{"changes the schematic's", c.Other},
	} {
		if len(list.names) > 0 {
			parts = append(parts, list.what+" "+strings.Join(list.names, " "))
		}
	}
	switch {
	case c.RunningUnknown && parts == nil:
		parts = []string{"will have no extensions"}
	case parts == nil:
		return "the same extensions and kernel arguments in a different order"
	}
	if c.RunningUnknown {
		parts = append(parts, "its current extensions and kernel arguments are unknown")
	}
	return strings.Join(parts, ", ")
}
