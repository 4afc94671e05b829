package operator_test

import (
	"strings"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/e2e/support/clitest"
)

// This file has what happens to the operator's own host.

// cleanCheckout spares the emulated machines, which share the folder.
func cleanCheckout(w *world, _ event) { w.repo.git("clean", "-xdf", "secrets") }

// restoreSecrets pastes the lines that status prints for missing secrets.
func (w *world) restoreSecrets(v *views) bool {
	steps := clitest.FindPrintedSteps(v.status, "cp")
	for _, line := range steps {
		w.run(line)
	}

	return len(steps) > 0
}

// fillDaemonsDisk lets each write of the daemon fail, which needs no mount.
func fillDaemonsDisk(w *world, _ event) { w.limitDaemonsFiles(0) }

// freeSpace is only for an operator whom status has told.
func (w *world) freeSpace(v *views) bool {
	if !strings.Contains(v.status, "cannot be written") {
		return false
	}

	w.limitDaemonsFiles(unix.RLIM_INFINITY)
	w.awaitReadyDaemon()

	return true
}

func (w *world) limitDaemonsFiles(size uint64) {
	w.disturb()
	w.isDiskFull = size == 0

	limit := unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}
	if err := unix.Prlimit(w.daemon.cmd.Process.Pid, unix.RLIMIT_FSIZE, &limit, nil); err != nil {
		w.t.Fatal(err)
	}
}
