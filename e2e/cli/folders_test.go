package cli_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
)

// account runs the program on a fleet as a user of the host, in a process of its own.
type account struct {
	t   *testing.T
	f   *fleet.Fleet
	uid uint32
	env []string
}

func (a account) command(args ...string) *exec.Cmd {
	// Other users cannot enter the folder of the test binary.
	cmd := exec.CommandContext(a.t.Context(), "/proc/self/exe", append(args, "--config", a.f.ConfigFile())...)
	cmd.Dir, cmd.Env = "/", append([]string{asProvision + "=1"}, a.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: a.uid, Gid: a.uid}}
	return cmd
}

func (a account) run(line string) result {
	a.t.Helper()
	var out, errOut bytes.Buffer
	cmd := a.command(strings.Fields(line)...)
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := cmd.Run(); cmd.ProcessState == nil {
		a.t.Fatal(err)
	}
	return result{cmd.ProcessState.ExitCode(), out.String(), errOut.String()}
}

// personAndSudo returns an ordinary user who may read the files of a new fleet, but not create its state,
// and the same person under sudo.
func personAndSudo(t *testing.T) (person, sudo account) {
	t.Helper()
	needs.Root(t)
	const uid = 4711
	f := startFleet(t, fleet.Config{Nodes: 1})
	err := filepath.WalkDir(filepath.Dir(folderOf(f)), func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Chown(path, 0, uid), os.Chmod(path, 0o750))
	})
	if err != nil {
		t.Fatal(err)
	}
	return account{t, f, uid, nil}, account{t, f, 0, []string{fmt.Sprint("SUDO_UID=", uid), fmt.Sprint("SUDO_GID=", uid)}}
}

func TestOnlyTheRunNeedsSudo(t *testing.T) {
	t.Parallel()
	person, sudo := personAndSudo(t)
	works := func(lines ...string) {
		t.Helper()
		for _, line := range lines {
			person.run(line).says(t, exitDone)
		}
	}
	reads := []string{"status", "describe node-01", "events", "hold", "bmc power status --cluster demo"}
	holds := []string{"hold node-01 --cluster demo --reason test", "release node-01 --cluster demo"}
	works(append(reads, "plan --cluster demo")...)
	person.run(holds[0]).says(t, exitFailed, "once with sudo")

	resume := person.f.PausePOST()
	run := sudo.command("--cluster", "demo", "--yes")
	out, err := run.StdoutPipe()
	if err := errors.Join(err, run.Start()); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); !strings.Contains(lines.Text(), "PowerCycled"); {
		if !lines.Scan() {
			t.Fatal("the run ended before it powered the node on")
		}
	}
	works(append(reads, holds...)...)
	resume()
	if err := run.Wait(); err != nil {
		t.Fatal(err)
	}

	works(append(reads, holds...)...)
	works("plan --cluster demo", "assets verify", "state check", "bmc power off --cluster demo --yes")
	if info, err := os.Stat(filepath.Join(folderOf(person.f), "state")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("others may enter the folder of the state: %v, %v", info, err)
	}
}

func TestMissingRightsAreToldAsSuchAndLiftNoHold(t *testing.T) {
	t.Parallel()
	person, root := personAndSudo(t)
	root.env = nil
	root.run("hold node-01 --cluster demo --reason test").says(t, exitDone)
	for line, status := range map[string]int{
		"status": exitFailed, "plan --cluster demo": exitFailed, "state check": exitFailed, "release node-01 --cluster demo": exitFailed,
		"bmc power cycle --cluster demo --yes": exitRefused,
	} {
		r := person.run(line)
		r.says(t, status, "with sudo")
		for _, harmful := range []string{"aside", "--state", "damaged", "without --yes"} {
			if strings.Contains(r.out+r.err, harmful) {
				t.Errorf("%s advises %q: %s%s", line, harmful, r.out, r.err)
			}
		}
	}
	untouched(t, person.f.Machines()...)
}
