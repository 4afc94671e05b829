package operator_test

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/fleet"
)

const (
	newVersion     eventKind = "new version"
	badVersion     eventKind = "bad version"
	newPatch       eventKind = "patch"
	revert         eventKind = "revert"
	addNode        eventKind = "add"
	moveNode       eventKind = "move"
	deleteNode     eventKind = "delete the file of"
	removeNode     eventKind = "remove"
	reboot         eventKind = "reboot"
	reinstall      eventKind = "reinstall"
	hold           eventKind = "hold"
	stop           eventKind = "stop"
	kill           eventKind = "kill"
	emptyState     eventKind = "empty state"
	powerLoss      eventKind = "power loss of"
	siteOutage     eventKind = "power loss of the site"
	silentBMC      eventKind = "silent BMC of"
	deadServer     eventKind = "dead server"
	swappedDisk    eventKind = "new system disk in"
	swappedPart    eventKind = "new mainboard in"
	haltInPOST     eventKind = "failed DIMM in"
	firmwareUpdate eventKind = "BIOS update of"
	failedVolume   eventKind = "failed data volume of"
	deadMirror     eventKind = "add, behind a dead mirror,"
	newLease       eventKind = "new lease of"
	newBMCPassword eventKind = "new password in all BMCs"
	newBMCKey      eventKind = "new key in the BMC of"
	deadEndpoint   eventKind = "dead Kubernetes endpoint"
	// These are only in the known days, so that the seeds keep their stories.
	jumboFrames   eventKind = "jumbo frames"
	otherPatch    eventKind = "another patch instead"
	swappedServer eventKind = "another server, without a word, for"
	correctedDisk eventKind = "corrected installDisk of"
	installNewer  eventKind = "installation with a newer version"
	lateAPI       eventKind = "late Talos API of"
	gitClean      eventKind = "git clean"
	fullDisk      eventKind = "full disk of the daemon"
	blockedNTS    eventKind = "new minor version, in a network that blocks NTS"
)

// kindOrder keeps the stories of the seeds the same from run to run.
var kindOrder = []eventKind{
	newVersion, badVersion, newPatch, revert, addNode, moveNode, deleteNode, removeNode, reboot, reinstall,
	hold, stop, kill, emptyState, powerLoss, siteOutage, silentBMC, deadServer, swappedDisk, swappedPart,
	haltInPOST, firmwareUpdate, failedVolume, deadMirror, newLease, newBMCPassword, newBMCKey, deadEndpoint,
}

// target says which nodes an event may name.
type target int

const (
	targetNone target = iota
	targetAny
	targetSome // one or two nodes
	targetWorker
	targetSpare
)

// kindOfEvent says how an event is drawn, and what it does.
type kindOfEvent struct {
	weight int
	target target
	// isFault is false for a change that the operator wants.
	isFault bool
	// spends means that the node leaves the cluster or loses a part.
	spends    bool
	startsJob bool
	// variant describes its second form, if it has one.
	variant string
	// fits, if set, reports whether it makes sense after the earlier events.
	fits  func(story) bool
	apply func(*world, event)
}

var eventKinds = map[eventKind]kindOfEvent{
	newVersion:  {weight: 4, startsJob: true, variant: "during a freeze", fits: lacksVersion, apply: commitNewVersion},
	badVersion:  {weight: 2, startsJob: true, variant: "without an installer", fits: lacksVersion, apply: commitBadVersion},
	newPatch:    {weight: 3, startsJob: true, variant: "during a freeze", apply: commitPatch},
	revert:      {weight: 8, fits: hasChangeToRevert, apply: revertChange},
	addNode:     {weight: 2, target: targetSpare, startsJob: true, fits: hasSpare, apply: commitNewNode},
	moveNode:    {weight: 1, target: targetWorker, spends: true, apply: commitMove},
	deleteNode:  {weight: 1, target: targetWorker, spends: true, apply: commitDeletion},
	removeNode:  {weight: 2, target: targetWorker, spends: true, startsJob: true, apply: orderRemoval},
	reboot:      {weight: 2, startsJob: true, apply: orderReboot},
	reinstall:   {weight: 4, target: targetSome, startsJob: true, apply: orderReinstall},
	hold:        {weight: 5, isFault: true, target: targetAny, variant: "powered off", apply: holdNode},
	stop:        {weight: 6, isFault: true, fits: isInJob, apply: stopJob},
	kill:        {weight: 3, isFault: true, fits: hasEarlierEvent, apply: killProgram},
	emptyState:  {weight: 2, isFault: true, apply: loseState},
	powerLoss:   {weight: 3, isFault: true, target: targetAny, apply: cutNodePower},
	siteOutage:  {weight: 2, isFault: true, variant: "the servers start by themselves", apply: cutSitePower},
	silentBMC:   {weight: 3, isFault: true, target: targetAny, apply: silenceBMC},
	deadServer:  {weight: 2, isFault: true, target: targetAny, spends: true, variant: "replaced at once", apply: replaceDeadServer},
	swappedDisk: {weight: 2, isFault: true, target: targetAny, spends: true, variant: "reinstalled at once", apply: replaceSystemDisk},
	swappedPart: {weight: 2, isFault: true, target: targetAny, spends: true, variant: "only a NIC", apply: replaceBoard},

	haltInPOST:     {weight: 2, isFault: true, target: targetAny, apply: haltServer},
	firmwareUpdate: {weight: 2, isFault: true, target: targetAny, variant: "only staged", apply: updateFirmware},
	failedVolume:   {weight: 2, isFault: true, target: targetAny, apply: failVolume},
	deadMirror:     {weight: 2, target: targetSpare, startsJob: true, fits: hasSpare, apply: addNodeBehindDeadMirror},

	newLease:       {weight: 3, isFault: true, target: targetWorker, spends: true, apply: renewLease},
	newBMCPassword: {weight: 2, isFault: true, variant: "a plan meets it", fits: lacks(newBMCPassword), apply: changeBMCPasswords},
	newBMCKey:      {weight: 2, isFault: true, target: targetAny, apply: renewBMCKeys},
	deadEndpoint:   {weight: 2, isFault: true, fits: lacks(deadEndpoint), apply: stopEndpoint},

	jumboFrames:   {startsJob: true, apply: commitJumboFrames},
	otherPatch:    {apply: replacePatch},
	swappedServer: {apply: swapServerSilently},
	correctedDisk: {apply: correctInstallDisk},
	installNewer:  {startsJob: true, apply: installNewVersion},
	lateAPI:       {apply: delayTalosAPI},
	gitClean:      {apply: cleanCheckout},
	fullDisk:      {apply: fillDaemonsDisk},
	blockedNTS:    {startsJob: true, variant: "patches configure the network", apply: commitVersionWithNTS},
}

func hasSpare(s story) bool { return !s.has(addNode) && !s.has(deadMirror) }

func lacks(kind eventKind) func(story) bool { return func(s story) bool { return !s.has(kind) } }

func lacksVersion(s story) bool { return !s.has(newVersion) && !s.has(badVersion) }

func hasEarlierEvent(s story) bool { return len(s.events) > 0 }

func isInJob(s story) bool { return hasEarlierEvent(s) && s.events[len(s.events)-1].pauseAt != "" }

func hasChangeToRevert(s story) bool {
	hasChange := !lacksVersion(s) || s.has(newPatch)

	return hasChange && !s.has(revert)
}

const (
	upgradeCommand = "provision upgrade --cluster prod --stops"
	applyCommand   = "provision config apply --cluster prod"
	installCommand = "provision install --cluster prod"

	// jumboPatch continues the section "machine" of a patch.
	jumboPatch = "  network: {interfaces: [{interface: eth0, mtu: 9000}]}\n"
)

func commitNewVersion(w *world, e event) {
	w.changeCluster(e.variant, upgradeCommand, func() { w.repo.setVersion(goodVersion) })
}

func commitVersionWithNTS(w *world, _ event) {
	w.changeCluster(false, upgradeCommand, func() { w.repo.setVersion(versionWithNTS) })
}

// installNewVersion is an operator who takes the servers for new ones.
func installNewVersion(w *world, _ event) {
	w.changeCluster(false, installCommand, func() { w.repo.setVersion(goodVersion) })
}

func commitBadVersion(w *world, e event) {
	version := unbootableVersion
	if e.variant {
		version = missingVersion
	}

	w.changeCluster(false, upgradeCommand, func() { w.repo.setVersion(version) })
}

func commitPatch(w *world, e event) {
	w.changeCluster(e.variant, applyCommand, w.repo.changePatch)
}

func commitJumboFrames(w *world, _ event) {
	w.changeCluster(false, applyCommand, func() { w.repo.write(prodPatch, w.repo.read(prodPatch)+jumboPatch) })
}

// changeCluster pushes an edit. Without a daemon, the operator rolls it out.
func (w *world) changeCluster(isFrozen bool, command string, edit func()) {
	isFrozen = isFrozen && w.story.hasDaemon
	if isFrozen {
		w.run("provision suspend --cluster prod --reason freeze")
	}

	edit()
	w.push()
	w.lastChange = w.repo.head()

	switch {
	case isFrozen:
		w.startTask(action{command: resumeCommand, isOptional: true})
	case !w.story.hasDaemon:
		w.startTask(action{command: command, isOptional: true})
	}
}

func revertChange(w *world, _ event) {
	w.repo.git("revert", "--no-commit", w.lastChange)
	w.push()
}

func replacePatch(w *world, _ event) {
	w.repo.changePatch()
	w.push()
}

func commitNewNode(w *world, e event) {
	w.startTask(w.addNode(e.nodes[0], fleet.RoleWorker)...)
}

// addNode returns the steps of the manual's "Add a node".
func (w *world) addNode(name, role string) []action {
	actions := []action{{byHand: func() {
		w.repo.writeNode(w.machine(name), role)
		w.push()
	}}}

	if !w.story.hasDaemon {
		actions = append(actions, action{command: installCommand, isOptional: true})
	}

	return actions
}

func commitMove(w *world, e event) {
	w.judge.allowWipe(e.nodes...)
	w.repo.git("mv", w.repo.findNodeFile(e.nodes[0]), "nodes/"+otherCluster)
	w.push()
}

func commitDeletion(w *world, e event) {
	w.judge.allowWipe(e.nodes...)
	w.deleteFile(e.nodes[0])
}

func (w *world) deleteFile(name string) {
	if file := w.repo.findNodeFile(name); file != "" {
		w.repo.git("rm", "-q", file)
		w.push()
	}
}

func orderRemoval(w *world, e event) {
	name := e.nodes[0]
	w.judge.allowWipe(name)

	w.startTask(
		action{command: "provision remove " + name + " --cluster prod", isDone: func() bool { return w.hasLeft(name) }},
		action{byHand: func() {
			w.deleteFile(name)
			w.freed = name
		}},
	)
}

func orderReboot(w *world, _ event) {
	w.startTask(action{command: "provision reboot --cluster prod", isOptional: true})
}

func orderReinstall(w *world, e event) {
	w.judge.allowWipe(e.nodes...)
	w.startTask(w.reinstallNodes(e.nodes))
}

// reinstallNodes returns a command that the operator repeats as it is, until all nodes have a new installation.
func (w *world) reinstallNodes(names []string) action {
	before := w.judge.readFleet()
	ordered := w.forgotten

	listLeft := func() []string {
		now := w.judge.readFleet()

		return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			isNew := now[name].isReady && now[name].installation != before[name].installation

			return isNew || !w.repo.hasNode("prod", name) || w.isBroken[name]
		})
	}

	return action{
		isDone: func() bool { return len(listLeft()) == 0 },
		makeCommand: func() string {
			named := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !w.repo.hasNode("prod", name) })
			if w.forgotten != ordered { // the program cannot know what the first attempt has finished
				named = listLeft()
			}

			return fmt.Sprintf("%s --node %[2]s --reinstall %[2]s", installCommand, strings.Join(named, ","))
		},
	}
}

func holdNode(w *world, e event) {
	w.run("provision hold " + e.nodes[0] + " --cluster prod --reason repair")

	if e.variant {
		w.undergo(fleet.PowerLoss, e.nodes...)
	}
}

func stopJob(w *world, _ event) { w.run("provision stop --cluster prod") }

// killProgram kills the daemon, which systemd starts again, or else the command that is running.
func killProgram(w *world, _ event) {
	w.killPrograms()
	w.startDaemon()
}

func loseState(w *world, _ event) {
	w.killPrograms()

	if err := os.RemoveAll(w.repo.path("state")); err != nil {
		w.t.Fatal(err)
	}
	w.forgotten++
	clear(w.isHeld)

	w.startDaemon()
}

func cutNodePower(w *world, e event) { w.undergo(fleet.PowerLoss, e.nodes...) }

func cutSitePower(w *world, e event) {
	var powered []string
	for _, m := range w.fleet.Machines() {
		if m.Powered() {
			powered = append(powered, m.Name)
		}
	}

	w.killPrograms()
	w.undergo(fleet.PowerLoss, powered...)
	w.startDaemon() // its host boots sooner than a cluster

	if e.variant {
		w.undergo(fleet.PowerReturn, powered...)
	}
}

// delayTalosAPI closes the port of workers whose apid still waits for its certificate. Only time ends that.
func delayTalosAPI(w *world, e event) {
	w.cutNetwork(fleet.CutTalos, e.nodes)
	w.lateAPIs = e.nodes
}

func silenceBMC(w *world, e event) { w.undergo(fleet.BMCSilence, e.nodes...) }

func renewLease(w *world, e event) { w.undergo(fleet.NewLease, e.nodes...) }

func renewBMCKeys(w *world, e event) { w.undergo(fleet.NewBMCKey, e.nodes...) }

// replaceDeadServer follows the manual's "Replace a dead server", with a server that a removal has freed if there is one.
func replaceDeadServer(w *world, e event) {
	name := e.nodes[0]
	role := w.machine(name).Role
	w.undergo(fleet.Breakdown, name)

	removal := action{
		command:      "provision remove " + name + " --cluster prod --dead",
		isDone:       func() bool { return w.hasLeft(name) },
		awaitsAdvice: !e.variant,
	}

	replacement := name
	swap := func() { w.undergo(fleet.ServerSwap, name) }
	if w.freed != "" {
		replacement = w.freed
		swap = func() {}
	}
	w.freed = ""

	retirement := []action{removal, {byHand: func() { w.deleteFile(name) }}, {byHand: swap}}
	w.startTask(slices.Concat(retirement, w.addNode(replacement, role))...)
}

func swapServerSilently(w *world, e event) {
	w.undergo(fleet.ServerSwap, e.nodes...)
	w.hasOldFile = map[string]bool{e.nodes[0]: true}
}

func replaceSystemDisk(w *world, e event) {
	w.undergo(fleet.DiskSwap, e.nodes...)

	installation := w.reinstallNodes(e.nodes)
	installation.awaitsAdvice = !e.variant
	w.startTask(installation)
}

// correctInstallDisk needs a status that names the node's file in the operator's clone, and not in the daemon's checkout.
func correctInstallDisk(w *world, e event) {
	file := w.repo.findNodeFile(e.nodes[0])

	if !strings.Contains(w.readViews().status, " "+file+":") {
		w.judge.report(ruleGuided, "the status does not name %s", file)
	}

	w.run("provision cluster init prod --install-disk auto")
}

// replaceBoard follows the manual's "Replace a mainboard or a NIC", up to the release.
func replaceBoard(w *world, e event) {
	name := e.nodes[0]
	swap := fleet.BoardSwap
	if e.variant {
		swap = fleet.NICSwap
	}

	w.startTask(
		action{command: "provision hold " + name + " --cluster prod --reason repair"},
		action{byHand: func() { w.undergo(swap, name) }},
		action{command: "provision inventory discover --cluster prod --pin --write --node " + name},
		action{command: "provision release " + name + " --cluster prod"},
	)
}
