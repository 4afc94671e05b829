package operator_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api/client"
)

const (
	systemDisk = "/dev/vda"
	dataDisk   = "/dev/vdb"
)

// world is a fleet, its inventory, the program and its operator. Only the test's goroutine uses it.
type world struct {
	t     *testing.T
	story story
	fleet *fleet.Fleet
	repo  *repository
	judge *judge
	// home has the program under its name, the gates of the hook, and the output of the processes.
	home string

	daemon *process // nil unless one runs
	api    *client.Client
	pause  pause
	// isSettled means that nothing has been done since the fleet and the daemon came to rest.
	isSettled bool
	// isDiskFull keeps a day from ending before the operator has been told.
	isDiskFull bool

	// These are what the operator knows about the hardware and their own work.
	isHeld, isSilent, isBroken map[string]bool
	hasOldFile                 map[string]bool
	troubled                   map[eventKind][]string // the operator only knows them from a screen
	lateAPIs                   []string               // the nodes whose Talos API starts once the operator waits
	tasks                      []*task
	lastChange                 string // the commit that a revert takes back
	freed                      string // a removed server that is still in the rack
	forgotten                  int    // how often the state was lost, or a job was given up

	steps   int
	history history
	began   time.Time
	diary   strings.Builder
}

func startWorld(t *testing.T, program string, s story) *world {
	t.Helper()

	w := &world{
		t: t, story: s, home: t.TempDir(), began: time.Now(),
		repo:     &repository{t: t, dir: t.TempDir(), pinsDisks: s.pinsDisks, mountsDisk: s.has(failedVolume)},
		troubled: map[eventKind][]string{},
		isHeld:   map[string]bool{}, isSilent: map[string]bool{}, isBroken: map[string]bool{},
	}
	w.repo.leased = s.findLeased()
	w.repo.ownsNetwork = slices.ContainsFunc(s.events, func(e event) bool { return e.kind == blockedNTS && e.variant })

	if err := os.Symlink(program, filepath.Join(w.home, "provision")); err != nil {
		t.Fatal(err)
	}

	w.startFleet()
	w.addLocalVolume()
	w.judge = newJudge(w)
	t.Cleanup(w.tellStory)

	remote := t.TempDir()
	w.writeSettings(remote)
	if s.has(gitClean) { // as cluster init leaves it
		w.repo.write("secrets/.gitignore", "/prod.yaml\n")
	}

	w.repo.publish(remote)
	w.startDaemon()

	if s.hasDaemon { // settle would take a daemon that is slow to start for one that knows no member
		w.await("the daemon's first probe", func() bool { return !w.readActivity().probed.IsZero() })
	} else {
		w.run(installCommand) // the state knows the machines, as it does after their installation
	}

	w.settle()
	if v := w.readViews(); !v.isReady {
		t.Fatalf("the cluster is not Ready at the start:\n%s", v.status)
	}

	return w
}

func (w *world) startFleet() {
	clusters := []fleet.Cluster{{Name: "prod", ControlPlanes: len(controlPlanes), Workers: len(workers) + 1}}
	if w.story.has(moveNode) {
		clusters = append(clusters, fleet.Cluster{Name: otherCluster, ControlPlanes: 1})
	}

	releases := []string{firstVersion, goodVersion, unbootableVersion}
	if w.story.has(blockedNTS) { // the upgrade would stop at the latest patch release, which does not boot
		releases = []string{firstVersion, versionWithNTS}
	}

	f, err := fleet.Start(w.t.Context(), fleet.Config{
		Dir: w.repo.dir, Network: loopback.Reserve(w.t, 100, 249), Clusters: clusters, PerChassis: 1,
		Installed: true, Kubernetes: true, Supply: w.repo.writeInventory, Adjust: w.equipMachine,
		TalosVersion: firstVersion, Releases: releases,
		TimeScale: 0.01, InstallTime: 100 * time.Millisecond, ReadyTime: 50 * time.Millisecond, BootTimeout: 20 * time.Second,
	})
	if err != nil {
		w.t.Fatal(err)
	}

	w.fleet = f
	w.t.Cleanup(func() {
		if err := f.Close(); err != nil {
			w.t.Error(err)
		}
	})

	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()

	if err := errors.Join(f.AwaitReady(ctx), os.Remove(w.repo.path(w.repo.findNodeFile(spare)))); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) equipMachine(m *fleet.Machine) {
	m.Spare = m.Name == spare
	m.DisklessVersion = unbootableVersion

	m.Devices = talosnode.DefaultDevices()
	m.Devices[0].Serial = "BOOT-" + m.Name
	m.Devices[0].Symlinks = []string{"/dev/disk/by-id/virtio-BOOT-" + m.Name}

	if slices.Contains(workers, m.Name) {
		m.AddFormat(dataDisk, talosnode.Bluestore)
	}

	if w.repo.mountsDisk {
		m.AddDisk(volumeDisk)
	}

	m.Faults.PullTimeout = 15 * time.Second
	m.Faults.NoNTS = w.story.has(blockedNTS)
}

// writeSettings shortens the timeouts, because most days wait for one. A timeout that a busy host causes is one more event.
func (w *world) writeSettings(remote string) {
	const file = "provision.yaml"

	w.repo.replace(file, "minRebootInterval: 10s", "minRebootInterval: 1ms\n  installTimeout: 30s\n  readyTimeout: 30s")
	w.repo.write(file, w.repo.read(file)+fmt.Sprintf(`upgrade:
  gateTimeout: 15s
  drainTimeout: 20s
  installTimeout: 20s
  rebootTimeout: 20s
  verifyTimeout: 20s
  tryTimeout: 20s
  callTimeout: 10s
  poll: 300ms
  grace: 1s
  leaseDuration: 10s
  leaseRenew: 2s
  hooks:
  - name: gate
    around: node
    before:
      program: [sh, -c, 'cd %s; while [ -e gate-$PROVISION_NODE ]; do touch waiting-$PROVISION_NODE; sleep 0.1; done']
`, w.home))

	if !w.story.hasDaemon {
		return
	}

	host, _, _ := net.SplitHostPort(w.fleet.Controller())
	w.repo.write(file, w.repo.read(file)+fmt.Sprintf(`admin:
  listen: %s:9090
serve:
  autoInstall: true
  autoUpgrade: true
  autoConfigure: true
  probeInterval: 1s
  git:
    url: file://%s
    path: nodes
    poll: 500ms
    allow: {bmc.passwordFile: [%[3]s/bmc-password], bmc.caFile: [%[3]s/bmc-ca.pem]}
`, host, remote, w.repo.dir))
}

func (w *world) note(format string, args ...any) {
	fmt.Fprintf(&w.diary, "%5.1fs %s\n", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
}

// tellStory prints the day of a test that has failed, or of any with WORLD_OUTPUT=1.
func (w *world) tellStory() {
	if !w.t.Failed() && os.Getenv("WORLD_OUTPUT") == "" {
		return
	}

	w.t.Logf("%s\n%s", w.story, &w.diary)

	if w.daemon != nil {
		w.t.Logf("the log of the last daemon:\n%s", w.daemon.readOutput())
	}
}

func (w *world) machine(name string) *fleet.Machine {
	machines := w.fleet.Machines()

	return machines[slices.IndexFunc(machines, func(m *fleet.Machine) bool { return m.Name == name })]
}

func (w *world) listClusters() []string {
	if w.story.has(moveNode) {
		return []string{"prod", otherCluster}
	}

	return []string{"prod"}
}

func (w *world) liveEvents() {
	for _, e := range w.story.events {
		w.note("EVENT %s", e)

		// The job of the last event stays where it is until this one has happened, or has to wait for something itself.
		w.pause.handOver()
		w.pause.arm(w, e)
		eventKinds[e.kind].apply(w, e)
		w.pause.releaseEarlier()

		w.settle()
		if w.pause.isReached() {
			w.note("a job has got to %s %s", e.until, e.pauseAt)

			continue
		}

		w.pause.handOver()
		w.pause.releaseEarlier()

		switch e.until {
		case "": // followAdvice looks at the end of the last one
		case afterStep:
			if v := w.look(); !w.isDone(v) && w.takeStep(v) {
				w.settle()
			}
		default:
			w.judge.checkClaims(w.readViews())
		}
	}
}

// undergo changes the hardware. What that does to etcd and to the disks is not the program's doing.
func (w *world) undergo(hardwareEvent string, names ...string) {
	w.note("%s: %v", hardwareEvent, names)
	w.disturb()

	w.judge.excuse(func() {
		for _, name := range names {
			if err := w.machine(name).Undergo(w.t.Context(), hardwareEvent); err != nil {
				w.t.Fatal(err)
			}
		}
	})

	for _, name := range names {
		switch hardwareEvent {
		case fleet.BMCSilence:
			w.isSilent[name] = true
		case fleet.Breakdown:
			w.isBroken[name] = true
		case fleet.ServerSwap, fleet.BoardSwap:
			delete(w.isBroken, name)
			delete(w.isSilent, name)
		case fleet.BMCRecovery, fleet.NICSwap:
			delete(w.isSilent, name)
		}
	}
}

func (w *world) cutNetwork(cut fleet.Cut, names []string) {
	w.disturb()

	for _, name := range names {
		if err := w.machine(name).Cut(w.t.Context(), cut); err != nil {
			w.t.Fatal(err)
		}
	}
}

// disturb is called before anything that may change what the daemon has to do.
func (w *world) disturb() {
	w.judge.closePreview()
	w.isSettled = false
}

// push commits the working tree. An operator with a daemon reads the plan of a change before they push it.
func (w *world) push() {
	wasSettled := w.isSettled
	w.disturb()

	if wasSettled && w.story.hasDaemon {
		w.judge.openPreview(w.readPlan())
	}

	commit := clitest.CommitFolder(w.t, w.repo.dir)
	w.note("push %.8s: %s", commit, strings.Fields(w.repo.git("show", "--format=", "--name-status")))
	w.repo.git("push", "-q")
	w.awaitCommit()
}
