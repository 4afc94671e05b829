package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// killAtOrder runs an upgrade whose controller dies right before or after its first order to install.
func (w *world) killAtOrder(o rollout.Options, before bool) {
	w.t.Helper()
	w.onCall = func(name, _ string) {
		if name == "Upgrade" {
			w.killAt, w.killBefore, w.onCall = w.calls+1, before, nil
		}
	}
	if _, err := w.upgrade(o); !errors.Is(err, errKilled) {
		w.t.Fatal(err)
	}
}

// abandonRun ends the unfinished run, and returns the options of a new one.
func (w *world) abandonRun(target string) rollout.Options {
	w.t.Helper()
	o := w.options(target)
	runner, err := rollout.New(o)
	if err == nil {
		_, err = runner.Abandon(w.t.Context())
	}
	if err != nil {
		w.t.Fatal(err)
	}
	o.RunID = "run-2"
	return o
}

func TestAnInstallationWithAnUnknownOutcomeIsNotRepeated(t *testing.T) {
	t.Parallel()
	ways := map[string]func(*world, rollout.Options) rollout.Options{
		"a lost connection": func(_ *world, o rollout.Options) rollout.Options { return o },
		"a kill": func(w *world, o rollout.Options) rollout.Options {
			w.killAtOrder(o, false)
			o.Continue = true
			return o
		},
		"an abandoned rollout": func(w *world, o rollout.Options) rollout.Options {
			w.killAtOrder(o, false)
			b := w.boxes["w-1"]
			b.uncordon()
			w.onCall = func(name, _ string) {
				if name == "Reboot" {
					b.installs++ // the uncordon has cleared the count, because the new rollout must drain the node
				}
			}
			return w.abandonRun(o.Target.String())
		},
	}
	for name, interrupt := range ways {
		for _, grub := range []bool{false, true} {
			for _, f := range []fault{losesAnswers, losesInstaller} {
				for _, from := range []string{"v1.13.4", "v1.13.9"} { // the second changes only the schematic
					t.Run(fmt.Sprintf("%s/GRUB %t/%s/from %s", name, grub, f, from), func(t *testing.T) {
						t.Parallel()
						synctest.Test(t, func(t *testing.T) {
							w := newWorld(t, 3, 1, "v1.13.9")
							b := w.boxes["w-1"]
							b.version, b.Schematic, b.grub, b.fault = from, schematicB, grub, f
							if _, err := w.upgrade(interrupt(w, w.options("v1.13.9"))); err != nil {
								t.Fatal(err)
							}
							if w.upgradedTo("v1.13.9"); b.installs != 1 || b.orders != 1 || b.schematic != schematicB {
								t.Errorf("%d installations and %d reboots, and it runs %s", b.installs, b.orders, b.schematic)
							}
							w.sound()
						})
					})
				}
			}
		}
	}
}

// unbootedFinding returns what a plan says about an installation on w-1 that has not booted.
func (w *world) unbootedFinding(o rollout.Options) finding.Finding {
	w.t.Helper()
	runner, err := rollout.New(o)
	if err != nil {
		w.t.Fatal(err)
	}
	plan, err := runner.Plan(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	for _, f := range plan.All() {
		if f.Code == finding.CodeUnbooted && f.Node == "w-1" {
			return f
		}
	}
	return finding.Finding{}
}

// follow does what the talosctl command in a hint does.
func (w *world) follow(hint string, b *box) {
	w.t.Helper()
	switch at := " --endpoints " + b.Host + " --nodes " + b.Host + "`"; {
	case strings.Contains(hint, "`talosctl rollback"+at):
		b.staged = ""
	case !strings.Contains(hint, "`talosctl reboot"+at):
		w.t.Fatalf("no command for %s in %q", b.Name, hint)
	}
	w.goDown(b, 0)
}

func TestAnInstallerThatNeverBeganIsOrderedAgain(t *testing.T) {
	t.Parallel()
	for grub, reboots := range map[bool]int{false: 1, true: 2} { // only a reboot shows what GRUB has
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			b, o := w.boxes["w-1"], w.options("v1.13.9")
			b.grub = grub
			w.killAtOrder(o, true)
			o.Continue = true
			if _, err := w.upgrade(o); err != nil || b.installs != 1 || b.orders != reboots {
				t.Errorf("GRUB %t: %d installations and %d reboots: %v", grub, b.installs, b.orders, err)
			}
			w.upgradedTo("v1.13.9")
			w.sound()
		})
	}
}

func TestANodeThatLosesEveryOrderIsNotRebootedForEver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		b := w.boxes["w-1"]
		b.grub, w.broken["Upgrade"] = true, talos.ErrOutcomeUnknown
		if _, err := w.upgrade(w.options("v1.13.9")); !errors.Is(err, rollout.ErrFailed) || b.orders != 2 {
			t.Errorf("%d reboots: %v", b.orders, err)
		}
	})
}

func TestANodeWithAnotherUnbootedInstallationIsHeldUntilItsRemedy(t *testing.T) {
	t.Parallel()
	for name, leave := range map[string]func(*world, *box){
		"somebody has installed another version": func(_ *world, b *box) { b.staged, b.stagedS = "v1.13.6", schematicA },
		"somebody has installed the target":      func(_ *world, b *box) { b.staged, b.stagedS = "v1.13.9", schematicB },
		"somebody has installed the same one":    func(_ *world, b *box) { b.staged, b.stagedS = "v1.13.4", schematicB },
		"an abandoned upgrade":                   func(w *world, _ *box) { w.killAtOrder(w.options("v1.13.6"), false) },
		"an abandoned upgrade with another schematic": func(w *world, b *box) {
			b.Schematic = schematicB
			w.killAtOrder(w.options("v1.13.9"), false)
			b.Schematic = ""
		},
		"an abandoned upgrade with GRUB": func(w *world, b *box) {
			b.grub = true
			w.killAtOrder(w.options("v1.13.6"), false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 1, "v1.13.4")
				b, o := w.boxes["w-1"], w.options("v1.13.9")
				if leave(w, b); w.unfinished() {
					o = w.abandonRun("v1.13.9")
					b.uncordon()
				}
				f := w.unbootedFinding(o)
				if _, err := w.upgrade(o); !errors.Is(err, rollout.ErrHeld) || f.Blocks != finding.ScopeNode || b.installs+b.orders > 0 {
					t.Fatalf("%d installations and %d reboots after %+v: %v", b.installs, b.orders, f, err)
				}
				w.follow(w.records["w-1"].Hint, b)
				o.RunID = "run-3"
				if _, err := w.upgrade(o); err != nil {
					t.Fatal(err)
				}
				w.upgradedTo("v1.13.9")
				w.sound()
			})
		})
	}
}

func TestAnInstallationDuringTheDrainStopsTheNodeUntilItsRemedy(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*world, *box, *rollout.Options){
		"it has ended":                   func(*world, *box, *rollout.Options) {},
		"it runs, with GRUB":             func(_ *world, b *box, _ *rollout.Options) { b.grub, b.fault = true, busy },
		"before a boot from the network": func(w *world, _ *box, o *rollout.Options) { o.NetBoot = netBoots{w} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 1, "v1.13.4")
				b, o := w.boxes["w-1"], w.options("v1.13.9")
				prepare(w, b, &o)
				w.atFirstDrain(func() { b.staged, b.stagedS = "v1.13.6", schematicA })
				if _, err := w.upgrade(o); w.records["w-1"].Verdict != rollout.VerdictUnbooted || b.installs+b.orders+b.netBoots > 0 {
					t.Fatalf("%d installations and %d reboots: %v", b.installs, b.orders+b.netBoots, err)
				}
				o.Continue = true
				if f := w.unbootedFinding(o); f.Blocks != finding.ScopeRun {
					t.Errorf("the plan for --continue has %+v", f)
				}
				w.follow(w.records["w-1"].Hint, b)
				if _, err := w.upgrade(o); err != nil {
					t.Fatal(err)
				}
				w.upgradedTo("v1.13.9")
				w.sound()
			})
		})
	}
}

func TestEveryPlanNamesAnInstallationThatWaitsForItsReboot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, 1, "v1.13.4")
		w.killAtOrder(w.options("v1.13.9"), false)
		notes := func(what string, o rollout.Options) {
			if f := w.unbootedFinding(o); f.Blocks != finding.ScopeNote || !strings.Contains(f.Text, "Talos-v1.13.9.efi") {
				t.Errorf("%s: %+v", what, f)
			}
		}
		notes("continued", w.options("v1.13.9"))
		notes("begun again", w.abandonRun("v1.13.9"))
		notes("reverted", w.options("v1.13.4"))
		reboot := w.options("v1.13.4")
		reboot.Software, reboot.Target = rollout.SoftwareReboot, release.Version{}
		notes("a reboot", reboot)
	})
}

// showsEntries replaces the boot entries that the nodes of a world report.
type showsEntries struct {
	*world
	details talos.Details
}

func (s showsEntries) Details(context.Context, string) (talos.Details, error) {
	s.details.SecureBootKnown = true
	return s.details, nil
}

func TestAPlanComparesTheBootedEntryWithTheDefault(t *testing.T) {
	t.Parallel()
	const old, runs, further, next = "Talos-v1.13.1.efi", "Talos-v1.13.4.efi", "Talos-v1.13.4~1.efi", "Talos-v1.13.6.efi"
	for name, tt := range map[string]struct {
		version string
		details talos.Details
		want    finding.Scope
	}{
		"the same in another case":   {"v1.13.4", talos.Details{BootedEntry: strings.ToLower(further), DefaultEntry: further}, ""},
		"another version":            {"v1.13.4", talos.Details{BootedEntry: strings.ToLower(runs), DefaultEntry: next}, finding.ScopeNode},
		"a further UKI":              {"v1.13.4", talos.Details{BootedEntry: runs, DefaultEntry: further}, finding.ScopeNode},
		"a tag that is no version":   {"v1.13.4", talos.Details{BootedEntry: runs, DefaultEntry: "Talos-latest.efi"}, finding.ScopeNode},
		"booted from the network":    {"v1.13.4", talos.Details{BootedEntry: old, DefaultEntry: old}, ""},
		"booted from a disk image":   {"v1.13.4", talos.Details{BootedEntry: runs}, ""},
		"stale after a kexec":        {"v1.13.4", talos.Details{BootedEntry: old, DefaultEntry: runs}, ""},
		"stale, and another version": {"v1.13.4", talos.Details{BootedEntry: old, DefaultEntry: next}, finding.ScopeNode},
		"no booted entry":            {"v1.13.4", talos.Details{DefaultEntry: runs}, ""},
		"none, and another version":  {"v1.13.4", talos.Details{DefaultEntry: next}, finding.ScopeNode},
		"left from another system":   {"v1.12.9", talos.Details{DefaultEntry: next}, ""},
		"GRUB":                       {"v1.13.4", talos.Details{}, ""},
		"unreadable":                 {"v1.13.4", talos.Details{BootedEntry: runs, DefaultEntryUnreadable: true}, finding.ScopeNote},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, tt.version)
			o := w.options("v1.13.9")
			o.Talos = showsEntries{w, tt.details}
			if got := w.unbootedFinding(o); got.Blocks != tt.want {
				t.Errorf("%s: %+v, want the scope %q", name, got, tt.want)
			}
		})
	}
}
