package cli_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// jobEnding is a way to interrupt a job.
type jobEnding struct {
	name   string
	daemon bool
	signal syscall.Signal
}

// isTriedAfter spaces out the graceful endings. They take effect some writes later, so that neighbours give the same result.
func (e jobEnding) isTriedAfter(write int) bool {
	return e.signal == syscall.SIGKILL || write%4 == 1
}

var jobEndings = []jobEnding{{"kill", false, syscall.SIGKILL}, {"cancel", false, syscall.SIGINT}, {"kill the daemon", true, syscall.SIGKILL}, {"stop", true, 0}}

// detours are what an operator may do before they follow the advice.
var detours = map[string]func(*interruptedJob){
	"nothing":     func(*interruptedJob) {},
	"declined":    func(j *interruptedJob) { j.provisionAt("no\n", "resume") },
	"another job": (*interruptedJob).rebootControlPlane,
	"given up":    (*interruptedJob).giveUpAndOrderAgain,
}

// TestI29AnInterruptedJobIsFinishedByWhatStatusPrints takes a sample. With JOB_POINTS=all, it kills the job after every
// write, and fails each node, with and without a daemon.
func TestI29AnInterruptedJobIsFinishedByWhatStatusPrints(t *testing.T) {
	needs.E2E(t, "it starts a fleet for each interruption")
	t.Parallel()
	for i, name := range slices.Sorted(maps.Keys(interruptedKinds)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			row := interruptedKinds[name]
			undisturbed := prepareJob(t, row)
			writes := undisturbed.run(jobEnding{}, 0)
			want := undisturbed.observeEffect()
			for n, point := range choosePoints(row, writes, i) {
				detour := slices.Sorted(maps.Keys(detours))[(i+n)%len(detours)]
				t.Run(point.name+", "+detour, func(t *testing.T) {
					t.Parallel()
					j := prepareJob(t, row)
					point.interrupt(j)
					j.wantNothingRunning()
					detours[detour](j)
					j.followAdvice()
					j.wantEffect(want)
				})
			}
		})
	}
}

// jobPoint is one interruption of a job.
type jobPoint struct {
	name      string
	interrupt func(*interruptedJob)
}

// choosePoints varies the sample with the number of the row.
func choosePoints(row interruptedKind, writes, rowNumber int) (points []jobPoint) {
	all := os.Getenv("JOB_POINTS") == "all"
	for write := 1; write <= writes; write++ {
		for e, ending := range jobEndings {
			isSampled := slices.Contains([]int{3, writes / 2, writes - 1}, write) && e == (rowNumber+write)%len(jobEndings)
			isSwept := all && ending.isTriedAfter(write)
			if isSampled || isSwept {
				points = append(points, jobPoint{fmt.Sprintf("%s after write %d", ending.name, write), func(j *interruptedJob) { j.run(ending, write) }})
			}
		}
	}
	for n, node := range row.nodes {
		for d, withDaemon := range []bool{false, true} {
			isSampled := n == len(row.nodes)-1 && d == rowNumber%2
			if all || isSampled {
				points = append(points, jobPoint{fmt.Sprintf("fail %s with daemon=%t", node, withDaemon), func(j *interruptedJob) { j.failNode(node, withDaemon) }})
			}
		}
	}
	return points
}

// interruptedJob is a site with one job, whose operator only knows what the commands print.
type interruptedJob struct {
	upgradeSite
	row       interruptedKind
	flags     []string
	failpoint string
	daemon    *daemonProcess
	// rotation is nil for the other kinds.
	rotation *rotationSite
	// status is the exit status of the order.
	status int
	// confirmed is false if it was interrupted before it had stored anything.
	confirmed bool
	// reordered means that the job was given up and ordered again, which repeats the steps that it had finished.
	reordered bool
}

func prepareJob(t *testing.T, row interruptedKind) *interruptedJob {
	t.Helper()
	s, flags := row.prepare(t)
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	// An interruption can spoil a network boot, and a worker waits for the retry of its control plane only until its own timeout.
	edit(t, s.Fleet, "provision.yaml", " bootTimeout: 2m", " bootTimeout: 40s")
	if row.kind == "config" || row.kind == kindRotation { // the next attempt waits until Talos has rolled back an interrupted try
		edit(t, s.Fleet, "provision.yaml", "upgrade:\n", "upgrade:\n  tryTimeout: 45s\n")
		edit(t, s.Fleet, "provision.yaml", "poll: 100ms", "poll: 400ms") // polling during that wait is most of what a point costs
	}
	if config := textOf(t, s.ConfigFile()); strings.Contains(config, "leaseDuration: 2m") { // a killed job leaves its Lease behind
		edit(t, s.Fleet, "provision.yaml", "leaseDuration: 2m", "leaseDuration: 15s")
	}
	j := &interruptedJob{upgradeSite: s, row: row, flags: flags, failpoint: filepath.Join(t.TempDir(), "failpoint")}
	if row.kind == kindRotation {
		j.rotation = &rotationSite{operator: &operator{upgradeSite: s}}
		j.rotation.first = j.rotation.bundle()
	}
	return j
}

// failNode orders the job while a node is broken, and then mends the node.
func (j *interruptedJob) failNode(node string, withDaemon bool) {
	j.t.Helper()
	breakNode := failHook
	if j.row.breakNode != nil {
		breakNode = j.row.breakNode
	}
	mend := breakNode(j.upgradeSite, node)
	j.run(jobEnding{daemon: withDaemon}, math.MaxInt)
	if j.status == exitDone {
		j.t.Fatalf("the job has not failed on %s", node)
	}
	mend()
}

func (j *interruptedJob) order() []string {
	return slices.Concat(strings.Fields(j.row.command), j.flags, []string{"--yes"})
}

// run orders the job, interrupts it after a write, and returns how many writes there were.
func (j *interruptedJob) run(ending jobEnding, write int) int {
	j.t.Helper()
	environment := failpointFile + "=" + j.failpoint
	location := []string{"--cluster", "prod", "--config", j.ConfigFile()}
	if ending.daemon {
		j.daemon = launchDaemon(j.t, j.Fleet, environment)
		j.daemon.until("the daemon's first look for work", func() bool { return j.daemon.looksSince(time.Time{}) > 0 })
	}
	text, err := json.Marshal(interruption{Write: write, Signal: ending.signal, Stop: append([]string{"stop"}, location...)})
	if err != nil {
		j.t.Fatal(err)
	}
	writeFile(j.t, j.failpoint, string(text))
	cmd := exec.CommandContext(j.t.Context(), os.Args[0], append(j.order(), location...)...)
	cmd.Env = append(os.Environ(), asProvision+"=1")
	if !ending.daemon {
		cmd.Env = append(cmd.Env, environment)
	}
	var output logBuffer
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		j.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	var daemonEnded chan struct{}
	if ending.daemon {
		daemonEnded = j.daemon.ended
	}
	select {
	case err = <-ended:
	case <-daemonEnded: // the command would wait for its return
		err = errors.Join(cmd.Process.Kill(), <-ended)
	}
	j.t.Logf("%s: %v\n%s", j.row.command, err, &output)
	checkAdvice(j.t, cmd.Args[1:], result{out: output.String()})
	j.status = cmd.ProcessState.ExitCode()
	if write == 0 && err != nil {
		j.t.FailNow()
	}
	if err := os.Remove(j.failpoint); err != nil {
		j.t.Fatal(err)
	}
	writes := len(textOf(j.t, j.failpoint+".writes"))
	j.settleDaemon(ending, writes >= write)
	j.confirmed = len(j.readHistory()) > 0 || slices.ContainsFunc(j.findJobBlockers(), func(b api.Blocker) bool { return b.Run != "" })
	return writes
}

// settleDaemon waits until the daemon has done what it does by itself.
func (j *interruptedJob) settleDaemon(ending jobEnding, wasInterrupted bool) {
	j.t.Helper()
	switch {
	case !ending.daemon:
		return
	case wasInterrupted && ending.signal != 0:
		j.daemon.end()
		j.daemon = startDaemon(j.t, j.Fleet)
	case wasInterrupted:
		j.eventually("the stop", func() bool { _, err := os.Stat(j.failpoint + ".stopped"); return err == nil })
	}
	j.awaitDaemon()
}

func (j *interruptedJob) awaitDaemon() {
	j.t.Helper()
	if j.daemon == nil {
		return
	}
	j.daemon.stays("nothing", slowly(func() bool { return true }))
	j.daemon.until("the end of its jobs", slowly(func() bool {
		jobs, err := j.daemon.Jobs(j.t.Context(), "prod")
		rollouts, errRollouts := j.daemon.Upgrades(j.t.Context())
		isWaiting := slices.ContainsFunc(rollouts, func(u api.UpgradeInfo) bool { return u.Waits != "" || u.Active })
		isActive := slices.ContainsFunc(jobs, func(job api.Job) bool { return job.Active })
		return err == nil && errRollouts == nil && !isWaiting && !isActive
	}))
}

// repeatUntil is for attempts that run a whole job, which takes minutes on a busy host.
func (j *interruptedJob) repeatUntil(what string, attempt func() bool) {
	j.t.Helper()
	deadline := time.Now().Add(6 * time.Minute)
	for !slowly(attempt)() {
		if time.Now().After(deadline) {
			j.t.Fatalf("waited in vain for %s", what)
		}
	}
}

// slowly spaces out a poll. A sweep has hundreds of waits for a timeout, which would otherwise take most of its processor time.
func slowly(holds func() bool) func() bool {
	return func() bool {
		time.Sleep(400 * time.Millisecond)
		return holds()
	}
}

func (j *interruptedJob) provisionAt(input string, args ...string) result {
	j.t.Helper()
	return provisionAt(j.t, strings.NewReader(input), true, slices.Concat(args, j.flags, []string{"--cluster", "prod", "--config", j.ConfigFile()})...)
}

func (j *interruptedJob) readHistory() []store.Past {
	j.t.Helper()
	return releasedSite{upgradeSite: j.upgradeSite}.history("prod")
}

func (j *interruptedJob) wantNothingRunning() {
	j.t.Helper()
	for _, past := range j.readHistory() {
		if past.Outcome == store.PastRunning {
			j.t.Errorf("the history has %+v", past)
		}
	}
}

// findJobBlockers leaves out those about health and drift, which an interruption causes for a while.
func (j *interruptedJob) findJobBlockers() []api.Blocker {
	j.t.Helper()
	codes := []string{api.BlockerRestore, api.BlockerRemoval, api.BlockerRolloutFailed, api.BlockerRolloutStopped, api.BlockerInstallStopped, api.BlockerSuspended, api.BlockerRotation}
	return slices.DeleteFunc(shownCondition(j.t, j.Fleet).Blockers, func(b api.Blocker) bool { return !slices.Contains(codes, b.Code) })
}

func (j *interruptedJob) runAdvised(command string) result {
	j.t.Helper()
	args := strings.Fields(strings.ReplaceAll(command, "'", ""))[1:]
	r := provision(j.t, slices.Concat(args, j.flags, []string{"--yes", "--config", j.ConfigFile()})...)
	j.t.Logf("%s: status %d\n%s%s", command, r.status, r.out, r.err)
	j.awaitDaemon()
	return r
}

// followAdvice repeats a command that is refused, because a node may still be booting, and the Lease of a killed job expires.
func (j *interruptedJob) followAdvice() {
	j.t.Helper()
	j.repeatUntil("the end of the job", func() bool {
		blockers := j.findJobBlockers()
		switch {
		case len(blockers) > 0:
			if r := j.runAdvised(blockers[0].Command); r.status != exitDone && r.status != exitRefused {
				j.t.Fatalf("the advice has failed: %+v", blockers[0])
			}
		case !j.confirmed:
			j.confirmed = true
			j.provision(j.order()...).says(j.t, exitDone)
		default:
			return true
		}
		return false
	})
}

// rebootControlPlane is an unrelated job, which the open one may refuse.
func (j *interruptedJob) rebootControlPlane() {
	j.provision("reboot", "--node", "node-01", "--no-drain", "--single-node", "--no-snapshot", "--gate-timeout", "5s", "--yes")
}

// findWayToGiveUp returns nil if there is none. Nodes may have the new secrets of a rotation, so that must be taken back.
func (j *interruptedJob) findWayToGiveUp() []string {
	j.t.Helper()
	blockers := j.findJobBlockers()
	offersRevert := slices.ContainsFunc(blockers, func(b api.Blocker) bool { return strings.Contains(b.Hint, " --revert`") })
	switch {
	case offersRevert:
		return []string{"cluster", "rotate", "--revert", "--yes"}
	case j.row.kind == kindRotation, len(blockers) == 0, blockers[0].Run == "":
		return nil
	}
	return []string{"resume", "--abandon", blockers[0].Run}
}

// giveUpAndOrderAgain checks that a job that was given up stays so.
func (j *interruptedJob) giveUpAndOrderAgain() {
	j.t.Helper()
	giveUp := j.findWayToGiveUp()
	if giveUp == nil {
		return
	}
	j.repeatUntil("the job to be given up", func() bool { return j.provision(giveUp...).status == exitDone })
	j.awaitDaemon()
	before := len(j.readHistory())
	j.provision(append([]string{"resume", "--yes"}, j.flags...)...).says(j.t, exitDone)
	if left := j.findJobBlockers(); len(left) > 0 || len(j.readHistory()) != before {
		j.t.Fatalf("after the job was given up, resume has started one, or left %+v", left)
	}
	j.wantNothingRunning()
	j.reordered = true
	j.repeatUntil("the new order", func() bool { return j.provision(j.order()...).status != exitRefused })
	j.awaitDaemon()
}

func (j *interruptedJob) wantEffect(want clusterEffect) {
	j.t.Helper()
	got := j.observeEffect()
	for name, m := range got.Machines {
		if wanted := want.Machines[name]; j.reordered {
			m.Wipes = min(m.Wipes, wanted.Wipes)
			m.Reboots = min(m.Reboots, wanted.Reboots)
			m.Installers = min(m.Installers, wanted.Installers)
			got.Machines[name] = m
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		j.t.Errorf("the effect of the job (-undisturbed +interrupted):\n%s", diff)
	}
}
