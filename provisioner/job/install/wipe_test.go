package install

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// newReinstall is a run with --reinstall over a machine that runs a configured Talos. The
// controller may be killed once. The firmware boots from the network only if it is told to.
func newReinstall(t *testing.T) *crash {
	t.Helper()
	k := newCrash(t)
	k.nodes, k.w.machines = k.nodes[:1], k.w.machines[:1]
	m := k.w.machines[0]
	m.configured, m.talos, m.ready = true, configuredNow, true
	return k
}

func (k *crash) reinstall() Request {
	r := k.request("a")
	r.Reinstall["a/node-1"] = true
	return r
}

// cycles counts what happened to the machine.
func (k *crash) cycles() (powerOffs, wipes int) {
	for _, e := range k.deeds("a/node-1", didOff) {
		if e.changed {
			powerOffs++
		}
	}
	return powerOffs, len(k.deeds("a/node-1", didWipe))
}

// I7, I8: Exactly one boot of a reinstalled machine wipes it, wherever the controller is killed.
// The boot after it is no power cycle. If the controller stored the wipe but did not serve it, the
// machine still has its old disk, and is power cycled once more.
func TestI8AReinstalledMachineIsWipedOnceWhereverTheControllerDies(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ after, requests bool }{
		"before a write": {false, false}, "after a write": {true, false}, "at a request": {false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for at := 0; ; at++ { // 0 means that the controller is not killed
				died := false
				if !t.Run(fmt.Sprint(at), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { died = reinstallAndDie(t, at, tt.after, tt.requests) })
				}) {
					return
				}
				if at > 0 && !died {
					if at < 10 {
						t.Errorf("a run has %d points to die at, which cannot be all", at-1)
					}
					return
				}
			}
		})
	}
}

func reinstallAndDie(t *testing.T, at int, after, requests bool) (died bool) {
	t.Helper()
	k := newReinstall(t)
	k.at, k.after, k.requests = at, after, requests
	_, _ = k.run(k.open(), k.reinstall())
	c, _ := k.w.controller()
	if died = c == nil; died {
		_ = clock.Sleep(t.Context(), 2*time.Second)
		k.at = 0
		if summary, err := k.run(k.open(), k.reinstall()); err != nil || len(summary.Done) != 1 {
			t.Errorf("the second controller: %+v, %v", summary, err)
		}
	}
	most := 1
	if died {
		most = 2
	}
	if offs, wipes := k.cycles(); wipes != 1 || offs > most || lifecycle.State(k.record("a/node-1").State) != lifecycle.Maintenance {
		t.Errorf("wiped %d times in %d power cycles, want once in at most %d; %+v\n%s", wipes, offs, most, k.record("a/node-1"), k.w.history(k.w.machines[0]))
	}
	k.close()
	k.check()
	return died
}

// dieToldToWipe kills the controller after it has stored that the machine wipes its disk, and
// before it tells the machine.
func (k *crash) dieToldToWipe() {
	k.t.Helper()
	k.onRecord = func(write func() error, r store.Node) error {
		err := write()
		if !r.ToldToWipe.IsZero() {
			k.onRecord = nil
			k.kill()
			return errKilled
		}
		return err
	}
	_, _ = k.run(k.open(), k.reinstall())
	if c, _ := k.w.controller(); c != nil {
		k.t.Fatal("it did not die")
	}
}

// I2: If a machine was not wiped, the run notices it, and does not report success.
func TestI2AMachineThatWasNotWipedIsFoundSoAndWipedWithTheNextAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newReinstall(t)
		k.dieToldToWipe()
		summary, err := k.run(k.open(), k.reinstall())
		if offs, wipes := k.cycles(); err != nil || len(summary.Done) != 1 || offs != 2 || wipes != 1 {
			t.Errorf("%+v, %v: wiped %d times in %d power cycles, want once in 2", summary, err, wipes, offs)
		}
		told := ""
		for _, e := range k.events {
			told += e.Message + "\n"
		}
		for _, want := range []string{"its disk was not wiped", "wiping its system disk and rebooting", "rebooted after its wipe, booting again to install"} {
			if !strings.Contains(told, want) {
				t.Errorf("no event says %q:\n%s", want, told)
			}
		}
		k.close()
		k.check()
	})
}

// I8: A machine was wiped and did not come back. The next process installs it without another wipe,
// also if the first one died between two attempts.
func TestI8AWipeIsRememberedBetweenTwoAttempts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newReinstall(t)
		m := k.w.machines[0]
		k.onRecord = func(write func() error, r store.Node) error {
			err := write()
			switch {
			case bootStage(r.Step) == stageWiping:
				k.w.mu.Lock()
				m.dead = true // its network port fails from the next boot on
				k.w.mu.Unlock()
			case lifecycle.State(r.State) == lifecycle.Pending && r.Attempts == 1:
				k.onRecord = nil
				k.kill()
				return errKilled
			}
			return err
		}
		_, _ = k.run(k.open(), k.reinstall())
		if c, _ := k.w.controller(); c != nil {
			t.Fatal("it did not die")
		}
		m.dead = false
		summary, err := k.run(k.open(), k.reinstall())
		if offs, wipes := k.cycles(); err != nil || len(summary.Done) != 1 || offs != 2 || wipes != 1 {
			t.Errorf("%+v, %v: wiped %d times in %d power cycles, want once in 2", summary, err, wipes, offs)
		}
		k.close()
		k.check()
	})
}

// I2: An earlier process had to wipe a machine. If the next command does not name the machine, it
// is not wiped.
func TestI2AWipeThatWasCutShortIsNotDoneForWhoDoesNotNameTheNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newReinstall(t)
		k.dieToldToWipe()
		for range 2 {
			summary, err := k.run(k.open(), k.request("a"))
			if _, wipes := k.cycles(); err != nil || len(summary.Done) != 0 || wipes != 0 || !k.w.machines[0].configured {
				t.Errorf("%+v, %v: wiped %d times, want its disk as it was", summary, err, wipes)
			}
			k.close()
		}
	})
}

// I2: A machine that had to be reinstalled and never boots still has its data. It counts as
// installed, and a run that does not name it leaves it alone.
func TestI2AMachineWhoseReinstallFailedIsLeftAloneByTheNextRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := newReinstall(t)
		m := k.w.machines[0]
		m.dead = true
		c := k.open()
		if err := k.state.Record(store.Node{Cluster: "a", Name: "node-1", Run: "r0", State: string(lifecycle.Ready), ConfiguredBy: "r0"}, store.Event{Cluster: "a", Node: "node-1"}); err != nil {
			t.Fatal(err)
		}
		k.w.mu.Lock()
		m.configured = false // its disk does not boot either
		k.w.mu.Unlock()
		if summary, err := k.run(c, k.reinstall()); err != nil || len(summary.Failed) != 1 {
			t.Fatalf("the reinstall: %+v, %v; want it failed", summary, err)
		}
		before, _ := k.cycles()
		_, err := k.run(c, k.request("a"))
		after, _ := k.cycles()
		if record := k.record("a/node-1"); err != nil || lifecycle.State(record.State) != lifecycle.Held || record.Cause != string(api.CauseConfigured) || record.ConfiguredBy != "r0" || after != before {
			t.Errorf("%v: %+v after %d more power cycles; want it held as configured by r0, untouched", err, record, after-before)
		}
		k.close()
	})
}

// If a download fails, a machine may ask for its script several times in a boot. No kernel has
// started by then. The machine gets its config only in the boot that installs.
func TestI8OnlyTheBootThatWipesHasTheArgument(t *testing.T) {
	t.Parallel()
	c, n, _ := inLife(t, &site{}, lifecycle.PowerCycled, stepNone)
	c.env.opts.Delivery, n.reinstall, n.record.LastPowerOn = DeliverByURL, true, time.Now().Add(-time.Minute)
	n.run.AcceptDataLoss = true
	n.run.Approved.Accepted = Request{AcceptDataLoss: true}.accepted()
	n.renewToken()
	request := httpboot.Request{Facts: board1, Arch: "amd64", Platform: "efi", Source: netip.MustParseAddr("10.0.0.1")}
	type answer struct {
		Kind          httpboot.Kind
		Wipes, Config bool
	}
	asks := func(when string, want answer) {
		t.Helper()
		a := c.Direct(t.Context(), request)
		if diff := cmp.Diff(want, answer{a.Kind, strings.Contains(a.Args, wipeArg), a.ConfigToken != ""}); diff != "" {
			t.Errorf("%s (-want +got):\n%s", when, diff)
		}
	}
	follow := func(moves bool) {
		t.Helper()
		next, err := n.networkBoot.followWipe(t.Context())
		if err != nil || (next.State != "") != moves {
			t.Fatalf("%+v, %v; want a move: %t", next, err, moves)
		}
		if moves {
			if err := n.saveTransition(next); err != nil {
				t.Fatal(err)
			}
		}
	}
	head := request
	head.Head = true
	if a := c.Direct(t.Context(), head); a.Kind != httpboot.Wait || n.trace.observed().wipe != wipeIdle {
		t.Errorf("a HEAD: %+v, and it counts as %d", a, n.trace.observed().wipe)
	}
	asks("before anything is written down", answer{httpboot.Wait, false, false})
	asks("while it is written down", answer{httpboot.Wait, false, false})
	follow(true)
	follow(false)
	asks("when it is", answer{httpboot.Install, true, false})
	c.ObserveHTTP(httpboot.Transfer{Source: request.Source, Name: "s/v1.13.9/kernel-amd64", Method: http.MethodGet, Bytes: 9, Size: 9})
	asks("when its initramfs did not come", answer{httpboot.Install, true, false})
	c.ObserveHTTP(httpboot.Transfer{Source: request.Source, Name: "s/v1.13.9/initramfs-amd64.xz", Method: http.MethodGet, Bytes: 9, Size: 9})
	asks("after the boot that wipes", answer{httpboot.Install, false, true})
	follow(true)
	asks("and again", answer{httpboot.Install, false, true})
}

// After a wipe, no error says that nothing was written.
func TestI6AnErrorAfterAWipeSaysWhatIsOnTheDisk(t *testing.T) {
	t.Parallel()
	_, n, _ := inLife(t, &site{}, lifecycle.Maintenance, stepNone)
	if got := n.diskNote(); got != "nothing was written" {
		t.Errorf("without a wipe: %q", got)
	}
	n.record.ToldToWipe = time.Now()
	if got := n.diskNote(); !strings.Contains(got, "was wiped") || strings.Contains(got, "nothing was written") {
		t.Errorf("after a wipe: %q", got)
	}
}
