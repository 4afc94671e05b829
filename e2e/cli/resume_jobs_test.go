package cli_test

import (
	"context"
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
)

func TestI18ResumeContinuesAJobWithTheFlagsThatBeganIt(t *testing.T) {
	t.Parallel()
	for line, afterSwap := range map[string]string{
		"remove node-02 --wipe-data-disks=zeroes":                      "another machine",
		"wipe node-02 --disk vdb --method zeroes":                      "another machine",
		"install --reinstall node-02,node-03 --wipe-data-disks=zeroes": "installation of node-[03-04];",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			var zeroed atomic.Int32
			began, proceed := make(chan struct{}), make(chan struct{})
			begin := sync.OnceFunc(func() { close(began) })
			s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 3).Clusters, Adjust: func(m *fleet.Machine) {
				m.AddFormat("/dev/vdb", "xfs")
				m.WriteZeroes = func(ctx context.Context, device string) error {
					begin()
					select {
					case <-proceed:
					case <-ctx.Done():
						return ctx.Err()
					}
					if device == "/dev/vdb" {
						zeroed.Add(1)
					}
					return nil
				}
			}})
			startDaemon(t, s.Fleet)
			ended := make(chan result, 1)
			go func() { ended <- s.provision(append(strings.Fields(line), "--yes")...) }()
			select {
			case <-began:
			case r := <-ended:
				t.Fatalf("no disk was zeroed: %+v", r)
			}
			s.provision("stop").says(t, exitDone)
			<-ended
			close(proceed)
			swap := func() {
				swapFiles(t, s.Fleet, "prod/node-02.yaml", "prod/node-04.yaml")
				provision(t, "reload", "--config", s.ConfigFile()).says(t, exitDone)
			}
			swap() // I11
			if r := s.provision("resume", "--dry-run"); !strings.Contains(r.err, afterSwap) {
				t.Errorf("after a swap of two files, resume lacks %q:\n%s%s", afterSwap, r.out, r.err)
			}
			swap()
			partly := s.provision("resume", "--exclude", "node-03", "--yes")
			partly.says(t, exitUsage)
			_, giveUp, _ := strings.Cut(strings.ReplaceAll(partly.err, "'", ""), "`provision ")
			giveUp, _, _ = strings.Cut(giveUp, "`")
			provision(t, strings.Fields(giveUp+" --dry-run")...).says(t, exitDone, "would be given up")
			s.provision("resume", "--yes").says(t, exitDone)
			if want := strings.Count(line, "node-0"); int(zeroed.Load()) < want || s.machine("node-02").LeftOn("/dev/vdb") != nil {
				t.Errorf("%d disks were zeroed, want %d", zeroed.Load(), want)
			}
			if c := shownCondition(t, s.Fleet); c.Status == api.ConditionSuspended {
				t.Errorf("the condition is %+v", c)
			}
		})
	}
}

func TestI19ASuspensionDuringAResumedJobOutlastsIt(t *testing.T) {
	t.Parallel()
	var duringWipe atomic.Pointer[func()]
	s := newUpgradeSite(t, fleet.Config{Kubernetes: true, Clusters: prodOf(1, 1).Clusters, Adjust: func(m *fleet.Machine) {
		m.AddFormat("/dev/vdb", "xfs")
		m.WriteZeroes = func(context.Context, string) error {
			act := duringWipe.Load()
			if act == nil {
				return syscall.EIO
			}
			(*act)()
			return nil
		}
	}})
	startDaemon(t, s.Fleet)
	s.remove("node-02", "--wipe-data-disks=zeroes", "--yes").says(t, exitFailed)
	suspend := func() { s.provision("suspend", "--reason", "freeze").says(t, exitDone) }
	duringWipe.Store(&suspend)
	s.provision("resume", "--yes").says(t, exitDone, "freeze")
	if c := shownCondition(t, s.Fleet); !c.Has(api.BlockerSuspended) {
		t.Errorf("the condition is %+v", c)
	}
}

func TestI24ThePrintedCommandsContinueOrEndARolloutThatResumeCannot(t *testing.T) {
	t.Parallel()
	s := faulty(t, func(m *fleet.Machine) { m.Faults.BrokenVersion = broken })
	runPrinted := func(r result, more ...string) result {
		t.Helper()
		printed := regexp.MustCompile("`provision (upgrade [^`]*|resume [^`]*--abandon[^`]*)`").FindStringSubmatch(r.err)
		if printed == nil {
			t.Fatalf("no command was printed: %+v", r)
		}
		return provision(t, slices.Concat(strings.Fields(printed[1]), more)...)
	}
	s.command(append([]string{"--to", broken, "--node", "node-02", "--single-node", "--yes"}, withoutKubernetes...)...).says(t, exitFailed)

	backup, restored := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "state")
	provision(t, "state", "backup", backup, "--config", s.ConfigFile()).says(t, exitDone)
	provision(t, "state", "restore", backup, "--state", restored, "--config", s.ConfigFile()).says(t, exitDone)
	withoutFlags := s.provision("resume", "--dry-run", "--state", restored)
	runPrinted(withoutFlags, append([]string{"--dry-run"}, withoutKubernetes...)...).says(t, exitDone, "node-02")

	move(t, s.Fleet, "prod/node-02.yaml", "prod/crane.yaml")
	runPrinted(s.provision("resume"), "--config", s.ConfigFile()).says(t, exitDone)
	s.provision("resume").says(t, exitDone)
}

func TestI12ANodeIsNotWipedForAConfigWithTheAddressOfARunningNode(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: prodOf(1, 2).Clusters})
	swapFiles(t, s.Fleet, "prod/node-02.yaml", "prod/node-03.yaml") // their configs stay with the names
	wantAction := func(reinstall string, want api.Action) {
		t.Helper()
		var plan api.Plan
		r := s.provision("install", "--reinstall", reinstall, "--no-drain", "--dry-run", "-o", "json")
		if err := json.Unmarshal([]byte(r.out), &plan); err != nil {
			t.Fatalf("%v: %+v", err, r)
		}
		i := slices.IndexFunc(plan.Nodes, func(n api.PlanNode) bool { return n.Node == "node-02" })
		if n := plan.Nodes[i]; n.Action != want {
			t.Errorf("with --reinstall %s, node-02 has the action %s, want %s: %s", reinstall, n.Action, want, n.Reason)
		}
	}
	wantAction("node-02", api.ActionHold)
	wantAction("node-02,node-03", api.ActionInstall)
}
