package commandline

import (
	"errors"
	"strings"
	"testing"
)

func TestTalosVariablesReachTalosAndNotIPXE(t *testing.T) {
	t.Parallel()
	got, err := InScript("quiet  talos.config=https://c.example/m?u=${uuid}&m=${mac}\tfoo|bar a#b c;d")
	if err != nil {
		t.Fatal(err)
	}
	want := "initrd=initramfs.xz quiet talos.config=https://c.example/m?u=%24%7Buuid%7D&m=%24%7Bmac%7D foo|bar a#b c;d"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestWhatAScriptCannotCarryIsRefused(t *testing.T) {
	t.Parallel()
	for args, why := range map[string]string{
		"a=1 || exit":                  "ends the command",
		"a=1 ; exit":                   "ends the command",
		"quiet #later":                 "comment",
		"name=${serial}":               "would replace ${",
		"talos.config=http://h/${mac}": "would replace ${",
		"name=é":                       "not printable ASCII",
		"a\nboot":                      "not printable ASCII",
	} {
		_, err := InScript(args)
		unfit := new(Unfit)
		if !errors.As(err, &unfit) || !strings.Contains(err.Error(), why) {
			t.Errorf("%q: error %v, want one that says %q", args, err, why)
		}
	}
}

func TestTheKernelReadsAllOfTheLongestLine(t *testing.T) {
	t.Parallel()
	room := Max - 1 - len(Initrd) - len(" ")
	if line, err := InScript(strings.Repeat("x", room)); err != nil || len(line) != Max-1 {
		t.Errorf("%d bytes, error %v", len(line), err)
	}
	if _, err := InScript(strings.Repeat("x", room+1)); err == nil {
		t.Error("a line that the kernel cuts off is taken")
	}
}
