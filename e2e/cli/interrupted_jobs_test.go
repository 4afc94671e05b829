package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
)

// scriptedHook is a hook around each node, whose steps run shell scripts that a test may replace.
type scriptedHook struct{ before, after string }

func (s upgradeSite) addScriptedHook() scriptedHook {
	s.t.Helper()
	dir := s.t.TempDir()
	h := scriptedHook{filepath.Join(dir, "before"), filepath.Join(dir, "after")}
	writeFile(s.t, h.before, "true")
	writeFile(s.t, h.after, "true")
	s.policy(fmt.Sprintf("\n  hooks: [{name: h, around: node, before: {program: [sh, %s]}, after: {program: [sh, %s]}}]", h.before, h.after))
	return h
}

// killInHook runs a command as a process, and kills it while it waits for the step "before".
func (s upgradeSite) killInHook(h scriptedHook, line string) {
	s.t.Helper()
	pid := filepath.Join(s.t.TempDir(), "pid")
	writeFile(s.t, h.before, fmt.Sprintf("until [ -s %[1]s ]; do sleep 0.1; done; kill -9 $(cat %[1]s)", pid))
	p := startCommand(s.t, strings.Fields(line+" --yes -o json --cluster prod --config "+s.ConfigFile())...)
	writeFile(s.t, pid, strconv.Itoa(p.cmd.Process.Pid))
	if status := p.end(); status != -1 {
		s.t.Fatalf("%s has ended with status %d before its hook", line, status)
	}
	writeFile(s.t, h.before, "true")
}

func TestI11ARepeatedReinstallationSparesAMachineThatHasTakenTheName(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 2, nil)
	const line = "install --node node-02 --reinstall node-02 --no-drain"
	s.killInHook(s.addScriptedHook(), line)
	swapFiles(t, s.Fleet, "prod/node-02.yaml", "prod/node-03.yaml")
	swapFiles(t, s.Fleet, "../configs/prod/node-02.yaml", "../configs/prod/node-03.yaml")
	edit(t, s.Fleet, "configs/prod/node-02.yaml", "hostname: node-03", "hostname: node-02")
	edit(t, s.Fleet, "configs/prod/node-03.yaml", "hostname: node-02", "hostname: node-03")
	s.provision(strings.Fields(line+" --yes")...).says(t, exitRefused, "another machine")
	s.wantHarmed()
}

func TestI24AKilledRemovalIsShownAndCanBeEndedWithoutItsFile(t *testing.T) {
	t.Parallel()
	s := newWipeSite(t, before)
	h := s.addScriptedHook()
	s.killInHook(h, "remove node-02")
	if c := shownCondition(t, s.Fleet); !c.Has(api.BlockerRemoval) {
		t.Fatalf("the condition is %+v", c)
	}
	writeFile(t, h.before, "echo false >"+h.after)
	s.provision("resume", "--yes").says(t, exitFailed, "has left the cluster")

	writeFile(t, h.after, "true")
	if err := os.Remove(filepath.Join(folderOf(s.Fleet), "nodes/prod/node-02.yaml")); err != nil {
		t.Fatal(err)
	}
	s.provision("resume", "--yes").says(t, exitUsage, "no longer a member", "--abandon")
	s.provision("resume", "--exclude", "node-02").says(t, exitDone)
	if c := shownCondition(t, s.Fleet); len(c.Blockers) > 0 {
		t.Errorf("the condition is %+v", c)
	}
}

func TestI24AWipeContinuesAfterItsRebootHasFailed(t *testing.T) {
	t.Parallel()
	s := newWipeSite(t, "v1.13.9")
	h := s.addScriptedHook()
	writeFile(t, h.before, "false")
	s.provision("wipe", "node-02", "--disk", "/dev/vdc", "--reboot", "--method", "zeroes", "--yes").says(t, exitRefused)
	writeFile(t, h.before, "true")
	s.provision("resume", "--yes").says(t, exitDone)

	writeFile(t, h.after, "false") // the node is in its turn then
	s.provision("wipe", "node-03", "--disk", "/dev/vdc", "--reboot", "--method", "zeroes", "--yes").says(t, exitFailed)
	writeFile(t, h.after, "true")
	resumed := s.provision("resume", "--yes")
	resumed.says(t, exitDone)
	restoreSite{upgradeSite: s}.runPrinted(resumed, "provision wipe", "--yes").says(t, exitDone)
	for _, node := range []string{"node-02", "node-03"} {
		if m := s.machine(node); m.LeftOn("/dev/vdc") != nil || len(m.Boots()) != 2 {
			t.Errorf("%s has %v after the boots %+v", node, m.LeftOn("/dev/vdc"), m.Boots())
		}
	}
}
