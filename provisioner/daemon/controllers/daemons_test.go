package controllers

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestI20ADamagedListOfDaemonsIsAnErrorAndAMissingOneIsEmpty(t *testing.T) {
	t.Parallel()
	two := []Daemon{{Host: "no", Server: "https://[::1]:9090", Config: strings.Repeat("/it's, a: b", 20)}, {Site: "paris", Host: "b", State: "/s"}}
	for text, want := range map[string][]Daemon{
		string(FormatDaemons(two)):  two,
		"":                          nil,
		"- {site: a}":               nil,
		"- {host: a, sever: b}":     nil,
		"<<<<<<< HEAD\n- {host: a}": nil,
	} {
		dir := t.TempDir()
		if got, err := ReadDaemons(dir); got != nil || err != nil {
			t.Fatalf("without a file: %v, %v", got, err)
		}
		if err := os.WriteFile(filepath.Join(dir, DaemonsFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadDaemons(dir); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%q is read as %v, %v", text, got, err)
		}
	}
}

// Release 2df39ccf writes the file in this form.
func TestAReleasedListOfDaemonsIsReadWhole(t *testing.T) {
	t.Parallel()
	const released = "- {site: paris, host: boot-1, server: 'https://boot-1:9090', config: /etc/provision/provision.yaml, state: /var/lib/provision}\n"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".daemons.yaml"), []byte(released), 0o600); err != nil {
		t.Fatal(err)
	}
	want := []Daemon{{Site: "paris", Host: "boot-1", Server: "https://boot-1:9090", Config: "/etc/provision/provision.yaml", State: "/var/lib/provision"}}
	if got, err := ReadDaemons(dir); err != nil || !slices.Equal(got, want) {
		t.Errorf("the file is read as %v, %v", got, err)
	}
}
