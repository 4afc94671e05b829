package upgrade_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/upgrade"
)

// killAtOrder runs an upgrade whose controller dies right before or after its first order to install.
func (w *world) killAtOrder(o upgrade.Options, before bool) {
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
func (w *world) abandonRun(target string) upgrade.Options {
	w.t.Helper()
	o := w.options(target)
	runner, err := upgrade.New(o)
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
	ways := map[string]func(*world, upgrade.Options) upgrade.Options{
		"a lost connection": func(_ *world, o upgrade.Options) upgrade.Options { return o },
		"a kill": func(w *world, o upgrade.Options) upgrade.Options {
			w.killAtOrder(o, false)
			o.Continue = true
			return o
		},
		"an abandoned rollout": func(w *world, o upgrade.Options) upgrade.Options {
			w.killAtOrder(o, false)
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
