package operator_test

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/fleet"
)

// diagnosis is the first blocker on a screen, as the operator reads it.
type diagnosis struct {
	cause string
	// next is a command, or the first line of work by hand. then is the command that follows such work.
	next, then string
	// work has all lines of work by hand.
	work         string
	alternatives []alternative
}

type alternative struct{ when, step string }

var (
	entryLabel  = regexp.MustCompile(`^  (next|then): (.+)$`)
	caseLabel   = regexp.MustCompile(`^  ((?:if|to|only if|after) .*):$`)
	shellLine   = regexp.MustCompile(`^(sudo )?(provision|git|rm|kubectl|talosctl) `)
	sectionLine = regexp.MustCompile(`^  \S`)
)

// readDiagnoses returns the first blocker of each cluster on a screen.
func readDiagnoses(screen string) (all []diagnosis) {
	var (
		cause  string
		isOpen bool
	)

	for line := range strings.Lines(screen) {
		line = strings.TrimRight(line, "\n")
		entry := entryLabel.FindStringSubmatch(line)
		when := caseLabel.FindStringSubmatch(line)

		switch {
		case entry != nil && entry[1] == "next":
			all = append(all, diagnosis{cause: cause, next: cleanCommand(entry[2]), work: entry[2]})
			isOpen = true
		case sectionLine.MatchString(line) && entry == nil && when == nil, line == "":
			cause = strings.TrimSpace(line)
			isOpen = false
		case isOpen:
			all[len(all)-1].addLine(line, entry, when)
		}
	}

	return all
}

func (d *diagnosis) addLine(line string, entry, when []string) {
	switch last := len(d.alternatives) - 1; {
	case entry != nil:
		d.then = cleanCommand(entry[2])
	case when != nil:
		d.alternatives = append(d.alternatives, alternative{when: when[1]})
	case last >= 0:
		d.alternatives[last].step = cleanCommand(strings.TrimSpace(line))
	default:
		d.work += line
	}
}

func (d diagnosis) refersToHealth() bool {
	return d.next == formatHealth("prod") || d.next == formatHealth(otherCluster)
}

// readDiagnoses follows status to `cluster health` if there is no daemon.
func (v *views) readDiagnoses() (all []diagnosis) {
	if v.w.story.hasDaemon {
		return readDiagnoses(v.status)
	}

	for _, cluster := range v.w.listClusters() {
		all = append(all, readDiagnoses(v.readHealth(cluster))...)
	}

	return all
}

// followDiagnosis takes the next step of the first cluster that has one.
func (w *world) followDiagnosis(v *views) bool {
	for _, d := range v.readDiagnoses() {
		isRunnable := shellLine.MatchString(d.next) && !onlyShows(d.next)
		if isRunnable && (w.updateFile(d) || w.runNextStep(d.next)) {
			return true
		}

		if !isRunnable && (w.chooseAlternative(d) || w.workByHand(d) || w.awaitRecovery(d) || w.runAfterWork(d)) {
			return true
		}
	}

	return false
}

// updateFile takes the alternative for new hardware before the release, as the technician who has swapped it would.
func (w *world) updateFile(d diagnosis) bool {
	for _, a := range d.alternatives {
		names := findNodes(d.cause)
		isSwapped := len(names) == 1 && w.hasOldFile[names[0]] && strings.HasSuffix(a.when, "is another server")

		if isSwapped {
			delete(w.hasOldFile, names[0])
			w.run(a.step)

			return true
		}
	}

	return false
}

func (w *world) runNextStep(command string) bool {
	if !w.history.noteAttempt(command, w.describeFacts()) {
		w.judge.report(ruleGuided, "the next step is `%s` again, which has not helped on the same facts", command)

		return false
	}

	if w.destroysNeedlessly(command) {
		w.judge.report(ruleGuided, "the next step `%s` wipes a node that needs no wipe", command)
	}
	w.run(command)

	return true
}

// workByHand does what a step without a command asks for, if there is anything to do.
func (w *world) workByHand(d diagnosis) bool {
	silent := slices.DeleteFunc(slices.Sorted(maps.Keys(w.isSilent)), func(name string) bool { return !namesNode(d.cause, name) })

	timeFile, timeSetting := readTimeAdvice(d.work)
	blamesVersion := strings.Contains(d.work, "revert") || strings.Contains(d.work, "talosVersion")
	edits := slices.DeleteFunc(findCommands(d.work), func(command string) bool {
		isRetry := command == d.then || command == installCommand

		return onlyShows(command) || isIncomplete(command) || isRetry || w.destroysNeedlessly(command) || slices.Contains(w.history.succeeded, command)
	})

	switch newIP := addressAdvice.FindStringSubmatch(d.work); {
	case newIP != nil && w.history.noteAttempt(newIP[0], w.describeFacts()):
		w.writeIP(newIP[1], newIP[2])
	case strings.Contains(d.work, "BMC") && len(silent) > 0:
		w.undergo(fleet.BMCRecovery, silent...)
	case blamesVersion && w.repo.hasBadVersion():
		w.restoreVersion()
	case timeSetting != "" && !strings.Contains(w.repo.read(timeFile), timeSetting):
		w.repo.write(timeFile, w.repo.read(timeFile)+timeSetting)
		w.push()
	case len(edits) > 0 && w.history.noteAttempt(edits[0], w.describeFacts()):
		w.run(edits[0])
	default:
		return false
	}

	if onlyShows(d.then) {
		w.ask(d.then)
	}

	return true
}

var (
	addressAdvice = regexp.MustCompile("write `(ip: [\\d.]+)` into \\S*(nodes/prod/[\\w-]+\\.yaml)")
	ipLine        = regexp.MustCompile(`(?m)^ip: .*$`)
)

func (w *world) writeIP(line, file string) {
	w.repo.write(file, ipLine.ReplaceAllString(w.repo.read(file), line))
	w.push()
}

// readTimeAdvice returns the first setting for a time server that a step names, with the file that it is appended to.
func readTimeAdvice(work string) (file, setting string) {
	switch {
	case strings.Contains(work, "`ntp`"):
		return prodDefaults, "ntp: 10.0.0.1\n"
	case strings.Contains(work, "`machine.time.servers`"):
		return prodPatch, "  time: {servers: [10.0.0.1]}\n"
	}

	return "", ""
}

// chooseAlternative looks at the machine, as its console would show it, and runs the command for what is the case.
func (w *world) chooseAlternative(d diagnosis) bool {
	for _, a := range d.alternatives {
		if strings.HasSuffix(a.when, "is the cause") && w.repo.hasBadVersion() {
			w.restoreVersion()

			return true
		}

		if shellLine.MatchString(a.step) && w.isTheCase(a, d.cause) && w.history.noteAttempt(a.step, w.describeFacts()) {
			w.run(a.step)

			return true
		}
	}

	return false
}

func (w *world) isTheCase(a alternative, cause string) bool {
	if strings.HasPrefix(a.when, "after that") {
		return !w.repo.hasBadVersion()
	}

	names := findNodes(a.when)
	if len(names) == 0 { // it says "it"
		names = findNodes(cause)
	}
	if len(names) != 1 {
		return false
	}

	isBroken := w.isBroken[names[0]]
	hasSystem := w.machine(names[0]).Disk.State().Configured()

	switch {
	case strings.HasSuffix(a.when, "will not come back"):
		return isBroken
	case strings.HasSuffix(a.when, "has lost its system disk"):
		return !isBroken && !hasSystem
	case strings.HasSuffix(a.when, "cannot boot its first installation"):
		return !isBroken && w.hasUselessInstallation(names[0]) && !w.repo.hasBadVersion()
	case strings.HasSuffix(a.when, "hangs"):
		return !isBroken && hasSystem && !w.repo.hasBadVersion()
	case strings.HasSuffix(a.when, "cannot boot its new Talos"):
		return !isBroken && hasSystem
	}

	return false
}

// hasUselessInstallation reports whether a machine's disk has a Talos that does not boot, and that has never been Ready.
func (w *world) hasUselessInstallation(name string) bool {
	disk := w.machine(name).Disk.State()

	return disk.Version == unbootableVersion && w.judge.working[name] != disk.Volume
}

// awaitRecovery lets time pass, once for the same facts.
func (w *world) awaitRecovery(d diagnosis) bool {
	if !strings.Contains(d.next, "--timeout") || !w.history.noteAttempt(d.next, w.describeFacts()) {
		return false
	}

	if len(w.lateAPIs) > 0 {
		w.cutNetwork(fleet.CutNothing, w.lateAPIs)
		w.lateAPIs = nil
	}

	return true
}

// runAfterWork runs the command that follows work by hand, when nothing is left of that.
func (w *world) runAfterWork(d diagnosis) bool {
	return d.then != "" && !onlyShows(d.then) && w.runNextStep(d.then)
}
