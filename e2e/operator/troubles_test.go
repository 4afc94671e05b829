package operator_test

import (
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// This file has the faults that only a BMC, Talos or a failed connection can name. The operator does not know of them until a screen does.

// volumeDisk is mounted by machine.disks in the stories with a failed volume.
const volumeDisk = "/dev/vdc"

// trouble is a fault with the words by which the operator recognises it, and the hardware events that end it.
type trouble struct {
	signs []string
	cure  []string
	// mend, if set, is work that no machine undergoes.
	mend func(*world)
}

var troubles = map[eventKind]trouble{
	haltInPOST:     {signs: []string{fleet.FailedDIMM}, cure: []string{fleet.DIMMSwap, fleet.PowerReturn}},
	firmwareUpdate: {signs: []string{"firmware update"}, cure: []string{fleet.UpdateEnd}},
	failedVolume:   {signs: []string{volumeDisk + "-1", fleet.FailedDrive}, cure: []string{fleet.DataDiskRepair}},
	deadMirror:     {signs: []string{"no route to host"}, cure: []string{fleet.MirrorRecovery}},
	newBMCPassword: {signs: []string{"correct the BMC password", bmc.ErrUnauthorized.Error()}, mend: correctPassword},
	deadEndpoint:   {signs: []string{"Kubernetes endpoint", kubernetes.ErrUnreachable.Error()}, mend: startEndpoint},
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

// changeBMCPasswords leaves the old one in the password file.
func changeBMCPasswords(w *world, e event) {
	for _, m := range w.fleet.Machines() {
		e.nodes = append(e.nodes, m.Name)
	}

	w.beginTrouble(e, fleet.NewBMCPassword)

	if e.variant {
		w.ask("provision plan --cluster prod")
	}
}

func correctPassword(w *world) { w.repo.write("bmc-password", fleet.ChangedPassword+"\n") }

func stopEndpoint(w *world, e event) {
	w.disturb()
	w.beginTrouble(e)

	if err := w.fleet.StopEndpoint(w.t.Context(), "prod"); err != nil {
		w.t.Fatal(err)
	}
}

func startEndpoint(w *world) {
	if err := w.fleet.StartEndpoint(w.t.Context(), "prod"); err != nil {
		w.t.Fatal(err)
	}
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

	if mend := troubles[kind].mend; mend != nil {
		w.note("the operator ends the %s", kind)
		w.disturb()
		mend(w)
	}
}
