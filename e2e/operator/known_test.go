package operator_test

import (
	"testing"
)

// knownDays are stories that have gone wrong, and that the seeds draw too rarely.
var knownDays = map[string]story{
	"git clean deletes the secrets on the day that a worker loses its power": {events: []event{
		{kind: powerLoss, nodes: []string{"node-04"}, until: atRest},
		{kind: gitClean},
	}},
	"a worker loses its power while the daemon's disk is full": {hasDaemon: true, events: []event{
		{kind: fullDisk, until: atRest},
		{kind: powerLoss, nodes: []string{"node-04"}},
	}},
	"the state is lost while the cluster is off, and the inventory has a newer version": {events: []event{
		{kind: siteOutage, until: atRest},
		{kind: emptyState, until: atRest},
		{kind: installNewer},
	}},
	"the worker with a local volume is off, the state is lost, and it is reinstalled": {events: []event{
		{kind: powerLoss, nodes: []string{volumeNode}, until: atRest},
		{kind: emptyState, until: atRest},
		{kind: reinstall, nodes: []string{volumeNode}},
	}},
	"the worker with a local volume is reinstalled while the site is off": {events: []event{
		{kind: siteOutage, until: atRest},
		{kind: reinstall, nodes: []string{volumeNode}},
	}},
	"a freed server replaces a dead control plane": {hasDaemon: true, events: []event{
		{kind: removeNode, nodes: []string{"node-05"}, until: atRest},
		{kind: deadServer, nodes: []string{"node-02"}, variant: true},
	}},
	"a version is merged during a freeze while a worker is held": {hasDaemon: true, events: []event{
		{kind: hold, nodes: []string{"node-04"}, variant: true, until: atRest},
		{kind: newVersion, variant: true},
	}},
	"one of two reinstalled workers has a silent BMC": {hasDaemon: true, repeats: true, events: []event{
		{kind: silentBMC, nodes: []string{"node-05"}, until: atRest},
		{kind: reinstall, nodes: workers},
	}},
	"one of two reinstalled workers is held": {events: []event{
		{kind: hold, nodes: []string{"node-05"}, until: atRest},
		{kind: reinstall, nodes: workers},
	}},
	"the daemon installs a control plane whose reinstallation has failed on its new disk": {hasDaemon: true, pinsDisks: true, events: []event{
		{kind: swappedDisk, nodes: []string{"node-03"}, variant: true},
	}},
	"a control plane dies while the workers are upgraded": {hasDaemon: true, events: []event{
		{kind: newVersion, until: atBoot, pauseAt: "node-04"},
		{kind: deadServer, nodes: []string{"node-02"}},
	}},
	"a control plane is off and the state is empty": {events: []event{
		{kind: powerLoss, nodes: []string{"node-02"}, until: atRest},
		{kind: emptyState},
	}},
	"the site loses its power during an ordered reboot": {hasDaemon: true, events: []event{
		{kind: reboot, until: atBoot, pauseAt: "node-04"},
		{kind: siteOutage, variant: true},
	}},
	"the site loses its power while the daemon is idle": {hasDaemon: true, events: []event{
		{kind: siteOutage, variant: true},
	}},
	"the Talos API of the workers starts late after a cold start": {hasDaemon: true, events: []event{
		{kind: siteOutage, variant: true, until: atRest},
		{kind: lateAPI, nodes: workers},
	}},
	"the site loses its power without a daemon": {events: []event{
		{kind: siteOutage},
	}},
	"a control plane dies while another is held for a repair": {hasDaemon: true, events: []event{
		{kind: hold, nodes: []string{"node-03"}, variant: true, until: atRest},
		{kind: deadServer, nodes: []string{"node-01"}},
	}},
	"the workers are off after their BMCs have got new keys": {hasDaemon: true, events: []event{
		{kind: newBMCKey, nodes: workers, until: atRest},
		{kind: powerLoss, nodes: workers},
	}},
	"the site loses its power after a BMC has got a new key": {events: []event{
		{kind: newBMCKey, nodes: []string{"node-02"}, until: atRest},
		{kind: siteOutage},
	}},
	"a worker whose BMC has a new key is reinstalled": {hasDaemon: true, events: []event{
		{kind: newBMCKey, nodes: []string{"node-04"}, until: atRest},
		{kind: reinstall, nodes: []string{"node-04"}},
	}},
	"an upgrade needs no BMC whose key has changed": {hasDaemon: true, events: []event{
		{kind: newBMCKey, nodes: []string{"node-02", "node-04"}, until: atRest},
		{kind: newVersion},
	}},
	"a worker gets a new lease": {hasDaemon: true, events: []event{
		{kind: newLease, nodes: []string{"node-05"}},
	}},
	"a worker comes back from its upgrade with a new lease": {events: []event{
		{kind: newVersion, until: atBoot, pauseAt: "node-05"},
		{kind: newLease, nodes: []string{"node-05"}},
	}},
	"the site loses its power while all BMCs reject the password": {hasDaemon: true, events: []event{
		{kind: newBMCPassword, until: atRest},
		{kind: siteOutage},
	}},
	"a version is merged while the Kubernetes endpoint is dead": {hasDaemon: true, events: []event{
		{kind: deadEndpoint, until: atRest},
		{kind: newVersion},
	}},
	"a control plane with a pinned BMC gets a new mainboard": {hasDaemon: true, events: []event{
		{kind: swappedPart, nodes: []string{"node-02"}},
	}},
	"a technician swaps a server, and tells nobody": {hasDaemon: true, events: []event{
		{kind: swappedServer, nodes: []string{"node-04"}},
	}},
	"two control planes are off and the state is empty": {events: []event{
		{kind: powerLoss, nodes: []string{"node-02", "node-03"}, until: atRest},
		{kind: emptyState},
	}},
	"the site stays off in the turn of a control plane": {hasDaemon: true, events: []event{
		{kind: newVersion, until: atBoot, pauseAt: "node-02"},
		{kind: siteOutage},
	}},
	"an upgrade is stopped and reverted": {hasDaemon: true, events: []event{
		{kind: newVersion, until: atBoot, pauseAt: "node-02"},
		{kind: stop, until: atRest},
		{kind: revert},
	}},
	"a worker gets a new mainboard while it waits for its reinstallation": {hasDaemon: true, events: []event{
		{kind: reinstall, nodes: workers, until: atBoot, pauseAt: "node-04"},
		{kind: swappedPart, nodes: []string{"node-05"}},
	}},
	"a reinstallation is killed, and its node is held": {repeats: true, events: []event{
		{kind: reinstall, nodes: workers, until: atBoot, pauseAt: "node-04"},
		{kind: kill, until: atRest},
		{kind: hold, nodes: []string{"node-04"}},
	}},
	"a config change is killed in try mode, and reverted": {events: []event{
		{kind: newPatch, until: atTrial, pauseAt: "node-04"},
		{kind: kill, until: atRest},
		{kind: revert},
	}},
	"jumbo frames are killed in try mode, and reverted": {events: []event{
		{kind: jumboFrames, until: atTrial, pauseAt: "node-04"},
		{kind: kill, until: atRest},
		{kind: revert},
	}},
	"jumbo frames are killed in try mode, and only the timer can roll them back": {events: []event{
		{kind: jumboFrames, until: atTrial, pauseAt: "node-04"},
		{kind: kill, until: atRest},
		{kind: otherPatch},
	}},
	"a version without an installer is merged": {hasDaemon: true, events: []event{
		{kind: badVersion, variant: true},
	}},
	"the daemon installs a new disk with a version without an installer": {hasDaemon: true, pinsDisks: true, events: []event{
		{kind: swappedDisk, nodes: []string{"node-04"}, variant: true, until: atRest},
		{kind: badVersion, variant: true, until: atRest},
		{kind: correctedDisk, nodes: []string{"node-04"}},
	}},
	"a new disk is installed before any upgrade has missed the installer": {hasDaemon: true, events: []event{
		{kind: swappedDisk, nodes: []string{"node-04"}, until: afterStep},
		{kind: badVersion, variant: true},
	}},
	"the file of a worker that is off moves, and the state is lost": {hasDaemon: true, events: []event{
		{kind: powerLoss, nodes: []string{"node-04"}, until: atRest},
		{kind: moveNode, nodes: []string{"node-04"}, until: atRest},
		{kind: emptyState},
	}},
	"the file of a worker is deleted while it is held and off": {events: []event{
		{kind: hold, nodes: []string{"node-05"}, variant: true, until: atRest},
		{kind: deleteNode, nodes: []string{"node-05"}},
	}},
	"a dead control plane is replaced while git names a version that does not boot": {events: []event{
		{kind: badVersion, until: afterStep},
		{kind: deadServer, nodes: []string{"node-01"}},
	}},
	"a control plane gets a new mainboard in its turn, and a node is added": {pinsDisks: true, events: []event{
		{kind: reboot, until: atBoot, pauseAt: "node-01"},
		{kind: swappedPart, nodes: []string{"node-01"}, until: atRest},
		{kind: addNode, nodes: []string{"node-06"}},
	}},
	"a control plane stops in POST during its upgrade": {hasDaemon: true, events: []event{
		{kind: newVersion, until: atBoot, pauseAt: "node-02"},
		{kind: haltInPOST, nodes: []string{"node-02"}},
	}},
	"a worker is to be reinstalled during its BIOS update": {events: []event{
		{kind: firmwareUpdate, nodes: []string{"node-04"}, until: atRest},
		{kind: reinstall, nodes: []string{"node-04"}},
	}},
	"a worker stops in POST, and the state is empty": {events: []event{
		{kind: haltInPOST, nodes: []string{"node-04"}, until: atRest},
		{kind: emptyState},
	}},
	"a reboot fails in a BIOS update, and the worker is to be reinstalled": {events: []event{
		{kind: firmwareUpdate, nodes: []string{"node-04"}, variant: true, until: atRest},
		{kind: reboot, until: atBoot, pauseAt: "node-04"},
		{kind: powerLoss, nodes: []string{"node-04"}, until: afterStep},
		{kind: reinstall, nodes: []string{"node-04"}},
	}},
	"a control plane stops in POST during its reinstallation": {hasDaemon: true, events: []event{
		{kind: reinstall, nodes: []string{"node-02"}, until: atBoot, pauseAt: "node-02"},
		{kind: haltInPOST, nodes: []string{"node-02"}},
	}},
	"a BMC is silent while its server gets a new system disk": {hasDaemon: true, pinsDisks: true, events: []event{
		{kind: silentBMC, nodes: []string{"node-04"}, until: atRest},
		{kind: swappedDisk, nodes: []string{"node-04"}},
	}},
	"a new node stops in POST": {events: []event{
		{kind: addNode, nodes: []string{spare}, until: atBoot, pauseAt: spare},
		{kind: haltInPOST, nodes: []string{spare}},
	}},
	"the site loses its power before a new node has booted its disk": {events: []event{
		{kind: addNode, nodes: []string{spare}, until: atInstalledBoot, pauseAt: spare},
		{kind: siteOutage},
	}},
	"a data volume fails during a reboot": {events: []event{
		{kind: reboot, until: atBoot, pauseAt: "node-05"},
		{kind: failedVolume, nodes: []string{"node-05"}},
	}},
	"a node is added behind a dead mirror": {hasDaemon: true, events: []event{
		{kind: deadMirror, nodes: []string{spare}},
	}},
	"the first upgraded node gets no time": {hasDaemon: true, events: []event{
		{kind: blockedNTS},
	}},
	"the first upgraded node of an adopted cluster gets no time": {events: []event{
		{kind: blockedNTS, variant: true},
	}},
	"the file of a worker moves to another cluster": {hasDaemon: true, events: []event{
		{kind: moveNode, nodes: []string{"node-05"}},
	}},
}

func TestASimulatedOperatorGetsThroughKnownBadDays(t *testing.T) {
	program := prepareDays(t)

	for name, s := range knownDays {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			result := liveDay(t, program, s)
			if !result.isReady {
				t.Errorf("the cluster is not Ready after %d steps", result.steps)
			}
		})
	}
}
