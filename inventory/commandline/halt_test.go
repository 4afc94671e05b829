package commandline

import (
	"strings"
	"testing"
)

func TestTheHaltArgumentIsReadAsTalosReadsIt(t *testing.T) {
	t.Parallel()

	for line, want := range map[string]bool{
		"":                              false,
		"talos.halt_if_installed=1":     true,
		"talos.halt_if_installed=true":  true,
		"talos.halt_if_installed=0":     false,
		"talos.halt_if_installed=yes":   false,
		"talos.halt_if_installed":       false,
		"talos.halt_if_installed_too=1": false,
		"talos.halt_if_installed=0 talos.halt_if_installed=1": false,
		"talos.halt_if_installed=1 talos.halt_if_installed=0": true,
	} {
		if got := Halts(strings.Fields(line)); got != want {
			t.Errorf("%q halts: %t, want %t", line, got, want)
		}
		if halting := Halting(line); !Halts(strings.Fields(halting)) {
			t.Errorf("%q became %q, which does not halt", line, halting)
		}
	}
}
