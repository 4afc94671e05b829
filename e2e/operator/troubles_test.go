package operator_test

import (
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/fleet"
)

// This file has the faults that only a BMC or Talos can name. The operator does not know of them until a screen does.

// volumeDisk is mounted by machine.disks in the stories with a failed volume.
const volumeDisk = "/dev/vdc"

// trouble is a fault with the words by which the operator recognises it, and the hardware events that end it.
type trouble struct {
	signs []string
	cure  []string
}

var troubles = map[eventKind]trouble{
	haltInPOST:     {[]string{fleet.FailedDIMM}, []string{fleet.DIMMSwap, fleet.PowerReturn}},
	firmwareUpdate: {[]string{"firmware update"}, []string{fleet.UpdateEnd}},
	failedVolume:   {[]string{volumeDisk + "-1", fleet.FailedDrive}, []string{fleet.DataDiskRepair}},
	deadMirror:     {[]string{"no route to host"}, []string{fleet.MirrorRecovery}},
}

func (w *world) beginTrouble(e event, hardwareEvents ...string) {
	w.troubled[e.kind] = append(w.troubled[e.kind], e.nodes...)

	for _, name := range hardwareEvents {
		w.undergo(name, e.nodes...)
	}
}

func haltServer(w *world, e event) { w.beginTrouble(e, fleet.DIMMFault, fleet.Reset) }

func updateFirmware(w *world, e event) {
	w.beginTrouble(e, fleet.UpdateStaging)

	if !e.variant {
		w.undergo(fleet.Reset, e.nodes...)
	}
}

func failVolume(w *world, e event) { w.beginTrouble(e, fleet.DataDiskFault, fleet.Reset) }

func addNodeBehindDeadMirror(w *world, e event) {
	w.beginTrouble(e, fleet.MirrorOutage)
	commitNewNode(w, e)
}

// mendTrouble ends a fault that the program has named.
func (w *world) mendTrouble(v *views) bool {
	if len(w.troubled) == 0 {
		return false
	}

	screens := w.history.lastFailure + v.status
	if !w.story.hasDaemon {
		screens += v.readHealth("prod")
	}

	for _, kind := range slices.Sorted(maps.Keys(w.troubled)) {
		if slices.ContainsFunc(troubles[kind].signs, func(sign string) bool { return strings.Contains(screens, sign) }) {
			w.endTrouble(kind)

			return true
		}
	}

	return false
}

func (w *world) endTrouble(kind eventKind) {
	names := slices.DeleteFunc(w.troubled[kind], func(name string) bool { return w.isBroken[name] })
	delete(w.troubled, kind)

	for _, name := range troubles[kind].cure {
		w.undergo(name, names...)
	}
}
