package secret_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

func TestACommandIsSplitWithoutAShell(t *testing.T) {
	for written, want := range map[string][]string{
		"exec:op read op://a/b":          {"op", "read", "op://a/b"},
		`exec:  a "b c"'d' '' $HOME | e`: {"a", "b cd", "", "$HOME", "|", "e"},
		`exec:a "b`:                      nil,
		"exec: ":                         nil,
	} {
		if got, err := secret.Words(written); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: %q, %v", written, got, err)
		}
	}
}

func FuzzWords(f *testing.F) {
	f.Add(`exec:a "b c" 'd'`)
	f.Fuzz(func(t *testing.T, written string) {
		if words, err := secret.Words(written); err == nil && words[0] == "" {
			t.Error("a command has no program")
		}
	})
}

func TestACommandIsEndedAtItsOutputLimit(t *testing.T) {
	// The second one outlives its closed output, so only a signal ends it before the timeout.
	for _, words := range [][]string{{"head", "-c", "9000000", "/dev/zero"}, {"sh", "-c", "head -c 9000000 /dev/zero; sleep 600"}} {
		if output, err := secret.Output(t.Context(), "", words); !errors.Is(err, secret.ErrTooLong) || errors.Is(err, secret.ErrUnavailable) || output != nil {
			t.Errorf("%s: %d bytes, %v", words, len(output), err)
		}
	}
}

func TestAnOutputThatAHelperMayStillContinueIsNotUsed(t *testing.T) {
	t.Parallel()
	// The helper ends when its folder is removed after the test.
	output, err := secret.Output(t.Context(), "", []string{"sh", "-c", "echo half; while test -d " + t.TempDir() + "; do sleep 1; done &"})
	if output != nil || err == nil || !strings.Contains(err.Error(), "keeps its output open") {
		t.Errorf("%q, %v", output, err)
	}
}

func TestEachFormatOfSopsGivesThePasswordOfABMC(t *testing.T) {
	sops := needs.Sops(t)
	for name, text := range map[string]string{"bmc": "hunter2\n", "bmc.yaml": "password: hunter2\n", "bmc.json": `{"password": "hunter2"}`} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		sops.Encrypt(t, file)
		if got, err := (inventory.BMC{PasswordFile: file}).Password(t.Context(), inventory.Secrets{}); got != "hunter2" || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestAFileThatWasChangedWithoutSopsIsWrongAndNotUnavailable(t *testing.T) {
	sops, file := needs.Sops(t), filepath.Join(t.TempDir(), "a.yaml")
	if err := os.WriteFile(file, []byte("a: hunter2\nb_unencrypted: c\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	sops.Encrypt(t, file)
	data, _ := os.ReadFile(file)
	if err := os.WriteFile(file, []byte(strings.Replace(string(data), "b_unencrypted: c", "b_unencrypted: d", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := secret.Read(t.Context(), input.Config, file)
	if strings.Contains(string(text.Data), "hunter2") || err == nil || errors.Is(err, secret.ErrUnavailable) {
		t.Errorf("%q, %v", text.Data, err)
	}
}
