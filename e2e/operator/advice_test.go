package operator_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/fleet"
)

const (
	// maxSteps is the limit of ruleGuided. The operator takes some more, so that the other rules see the end of the day.
	maxSteps   = 10
	extraSteps = 4
)

// history is what the operator remembers of their commands.
type history struct {
	attempts  map[string]bool
	succeeded []string
	// lastFailure is the output of the last command if that has failed.
	lastFailure string
}

func (h *history) add(command string, hasSucceeded bool, output string) {
	h.lastFailure = output
	if !hasSucceeded {
		return
	}

	h.lastFailure = ""
	if !slices.Contains(h.succeeded, command) {
		h.succeeded = append(h.succeeded, command)
	}
}

// noteAttempt returns false if the command was tried on the same facts. Any other command that has succeeded is a new fact.
func (h *history) noteAttempt(command, facts string) (isNew bool) {
	others := slices.DeleteFunc(slices.Clone(h.succeeded), func(other string) bool { return other == command })
	key := fmt.Sprint(command, facts, others)

	if h.attempts == nil {
		h.attempts = map[string]bool{}
	}

	isNew = !h.attempts[key]
	h.attempts[key] = true

	return isNew
}

// describeFacts returns a text that changes with the machines and with what the operator has done to them.
func (w *world) describeFacts() string { return fmt.Sprint(w.judge.readFleet(), w.describeOwnWork()) }

func (w *world) describeOwnWork() string {
	return fmt.Sprint(w.isHeld, w.isSilent, w.isBroken, w.troubled, w.repo.read(".git/refs/heads/main"))
}

// followAdvice reports whether the day has ended with Ready clusters.
func (w *world) followAdvice() (isReady bool) {
	for {
		v := w.look()

		switch {
		case w.isDone(v):
			return true
		case w.steps >= maxSteps+extraSteps, !w.takeStep(v):
			w.judge.report(ruleGuided, "the operator gives up after %d steps", w.steps)

			return false
		case w.steps > maxSteps:
			w.judge.report(ruleGuided, "the cluster is not Ready after %d steps", maxSteps)
		}

		w.settle()
	}
}

func (w *world) isDone(v *views) bool {
	return v.isReady && !w.isDiskFull && len(w.listStuckTasks(true)) == 0
}

// takeStep does the first thing that may help, and returns false if there is none.
func (w *world) takeStep(v *views) bool {
	choices := []func(*views) bool{
		w.restoreSecrets, w.freeSpace, w.repeatFirst, w.mendBMC, w.takeNewKey, w.mendTrouble, w.followDiagnosis,
		w.endPendingKeys, w.repeatLast, w.runOtherAdvice, w.improvise,
	}

	for _, choice := range choices {
		if choice(v) {
			w.steps++

			return true
		}
	}

	return false
}

func (w *world) repeatFirst(*views) bool { return w.story.repeats && w.repeatTask(false) }

func (w *world) repeatLast(*views) bool { return w.repeatTask(false) }

// mendBMC sends the technician to a BMC that the program has complained about.
func (w *world) mendBMC(v *views) bool {
	for _, name := range slices.Sorted(maps.Keys(w.isSilent)) {
		for line := range strings.Lines(w.history.lastFailure + v.status) {
			if strings.Contains(line, "BMC") && namesNode(line, name) {
				w.undergo(fleet.BMCRecovery, name)

				return true
			}
		}
	}

	return false
}

var pinCommand = regexp.MustCompile("`(provision inventory discover [^`]+ --pin --write)`")

// takeNewKey follows the error of the operator's own command. While the node runs, only the hourly check of a daemon finds that key.
func (w *world) takeNewKey(*views) bool {
	commands := collectCommands(pinCommand, w.history.lastFailure)

	return len(commands) > 0 && w.runNextStep(commands[0])
}

var pendingKey = regexp.MustCompile(`(?s)stored, but pending.*?\((provision [^)]+)\)`)

// endPendingKeys runs the command of a pending key. No diagnosis has it, because such a key blocks nothing.
func (w *world) endPendingKeys(v *views) bool {
	commands := collectCommands(pendingKey, v.readHealth("prod"))

	return len(commands) > 0 && w.runNextStep(commands[0])
}

// runOtherAdvice reads the hints of every screen, so that the other rules see the end of the day. Here the operator uses their judgement, and skips what would do harm.
func (w *world) runOtherAdvice(v *views) bool {
	if v.isReady {
		return false
	}

	w.judge.report(ruleGuided, "the diagnosis has no step that helps: %+v", v.readDiagnoses())

	screens := []func() string{func() string { return w.history.lastFailure }, func() string { return v.status }}
	for _, cluster := range w.listClusters() {
		screens = append(screens, func() string { return v.readHealth(cluster) }, func() string { return v.readPlan(cluster) })
	}

	for _, read := range screens {
		screen := read()
		if w.repo.hasBadVersion() && strings.Contains(screen, "revert") {
			w.restoreVersion()

			return true
		}

		for _, command := range findCommands(screen) {
			isUseless := onlyShows(command) || isIncomplete(command) || givesUp(command) || strings.Contains(command, "power cycle")
			if !isUseless && !w.destroysNeedlessly(command) && w.history.noteAttempt(command, w.describeFacts()) {
				w.run(command)

				return true
			}
		}
	}

	return false
}

// improvise does what nothing on the screens has asked for.
func (w *world) improvise(v *views) bool {
	w.judge.report(ruleGuided, "no printed command helps")

	held := slices.Sorted(maps.Keys(w.isHeld))

	switch {
	case len(w.isSilent) > 0:
		w.undergo(fleet.BMCRecovery, slices.Sorted(maps.Keys(w.isSilent))...)
	case len(w.troubled) > 0:
		w.endTrouble(slices.Min(slices.Collect(maps.Keys(w.troubled))))
	case len(held) > 0:
		w.run("provision release " + held[0])
		delete(w.isHeld, held[0])
	case w.repo.hasBadVersion():
		w.restoreVersion()
	default:
		return w.powerOnMembers() || w.repeatTask(true) || w.runLastResort(v)
	}

	return true
}

func (w *world) restoreVersion() {
	w.repo.setVersion(firstVersion)
	w.push()
}

func (w *world) powerOnMembers() bool {
	var off []string

	for _, n := range w.repo.loadNodes() {
		m := w.machine(n.Name)
		if !m.Powered() && m.Disk.State().Configured() && !w.isBroken[n.Name] {
			off = append(off, n.Name)
		}
	}

	if len(off) > 0 {
		w.undergo(fleet.PowerReturn, off...)
	}

	return len(off) > 0
}

func (w *world) runLastResort(v *views) bool {
	commands := slices.DeleteFunc(findCommands(v.status), func(command string) bool { return !givesUp(command) })

	for _, cluster := range w.listClusters() {
		commands = append(commands, "provision install --cluster "+cluster)
	}

	for _, command := range commands {
		if w.history.noteAttempt(command, w.describeFacts()) {
			w.run(command)

			return true
		}
	}

	return false
}

var showingCommand = regexp.MustCompile(`^provision (status|plan|describe|events|history|console|doctor|watch|stop|suspend|` +
	`cluster (health|kubeconfig|talosconfig)|config diff|inventory validate|bmc (info|status))\b`)

// onlyShows is also true for the commands that silence or stop something.
func onlyShows(command string) bool {
	return showingCommand.MatchString(command) || strings.HasSuffix(command, "--reason repair")
}

// isIncomplete is true for the name of a command in a sentence.
func isIncomplete(command string) bool {
	return strings.HasPrefix(command, "provision ") && !strings.Contains(command, "prod") && !strings.Contains(command, otherCluster)
}

func givesUp(command string) bool { return strings.Contains(command, "--abandon") }

var (
	removedNodes     = regexp.MustCompile(`^provision remove (\S+)`)
	reinstalledNodes = regexp.MustCompile(`--reinstall (\S+)`)
)

// destroysNeedlessly reports whether a command wipes or removes a node that works, and that the operator wants to keep.
func (w *world) destroysNeedlessly(command string) bool {
	if strings.Contains(command, "--accept-data-loss") || strings.Contains(command, "cluster restore") || strings.Contains(command, "cluster rotate") {
		return true
	}

	needsRemoval := func(name string) bool { return w.isBroken[name] || w.judge.mayRemove(name) || w.hasLeft(name) }
	needsWipe := func(name string) bool {
		isEmpty := !w.machine(name).Disk.State().Configured()

		return !w.isBroken[name] && (isEmpty || w.hasUselessInstallation(name) || w.judge.mayWipe(name))
	}

	removed := findNodes(removedNodes.FindString(command))
	reinstalled := findNodes(reinstalledNodes.FindString(command))

	return !all(removed, needsRemoval) || !all(reinstalled, needsWipe)
}

func all(names []string, holds func(string) bool) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !holds(name) })
}
