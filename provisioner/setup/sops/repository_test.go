package sops

import (
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"

	"github.com/talos-provision/provision/e2e/needs"
)

func TestARuleIsAddedLastAndEverythingElseStays(t *testing.T) {
	t.Parallel()
	const rule = "- path_regex: \\.sops\\.yaml$\n  age: age1new\n"
	for before, want := range map[string]string{
		"":                 "creation_rules:\n" + rule,
		"# ours":           "# ours\ncreation_rules:\n" + rule,
		"creation_rules:":  "creation_rules:\n" + rule,
		"stores: {a: b}\n": "stores: {a: b}\ncreation_rules:\n" + rule,
		"# ours\ncreation_rules:\n  - path_regex: a # Flux\n    age: >-\n      b\n\n# format\nstores: {}\n": "# ours\ncreation_rules:\n  - path_regex: a # Flux\n    age: >-\n      b\n" +
			"  - path_regex: \\.sops\\.yaml$\n    age: age1new\n\n# format\nstores: {}\n",
		"creation_rules: [{path_regex: a}]\n": "",
	} {
		if got, err := withRule([]byte(before), "age1new"); string(got) != want || (err != nil) != (want == "") {
			t.Errorf("%q became %q, %v; want %q", before, got, err, want)
		}
	}
}

func TestAFileOfKeysThatCannotBeUsedIsNeitherReplacedNorQuoted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys.txt")
	t.Setenv(keyFileEnv, file)
	t.Setenv(keyEnv, "")
	const broken = "AGE-SECRET-KEY-1HUNTER2\n"
	if err := os.WriteFile(file, []byte(broken), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Repository{Dir: t.TempDir(), Tell: t.Logf}.recipient()
	if after, _ := os.ReadFile(file); err == nil || strings.Contains(err.Error(), "HUNTER2") || string(after) != broken {
		t.Errorf("error %v, and the file has %q", err, after)
	}
}

func TestUnderSudoTheKeyIsThatOfTheCaller(t *testing.T) {
	nobody, err := user.LookupId("65534")
	if os.Geteuid() != 0 || err != nil {
		needs.Lacking(t, "the test needs root and the user nobody")
	}
	for name, value := range map[string]string{keyEnv: "", keyFileEnv: "", "XDG_CONFIG_HOME": "", "SUDO_HOME": "", "SUDO_UID": "65534", "SUDO_GID": "65534", "HOME": t.TempDir()} {
		t.Setenv(name, value)
	}
	if file, err := KeyFile(); file != keyFileIn(nobody.HomeDir) {
		t.Errorf("with an older sudo, the key is in %s, %v", file, err)
	}
	home := t.TempDir()
	t.Setenv("SUDO_HOME", home)
	if _, err := (Repository{Dir: t.TempDir(), Tell: t.Logf}).recipient(); err != nil {
		t.Fatal(err)
	}
	var stat syscall.Stat_t
	if UseCallersKey(); syscall.Stat(keyFileIn(home), &stat) != nil || stat.Uid != 65534 || os.Getenv(keyFileEnv) != keyFileIn(home) {
		t.Errorf("the key belongs to %d, and sops is given %q", stat.Uid, os.Getenv(keyFileEnv))
	}
}

func TestARetiredKeyInACommentIsNotTheUsersKey(t *testing.T) {
	retired, _ := age.GenerateX25519Identity()
	current, _ := age.GenerateX25519Identity()
	t.Setenv(keyEnv, "# retired: "+retired.String()+"\r\n"+current.String()+"\r\n")
	if got, err := (Repository{}).recipient(); got != current.Recipient().String() {
		t.Errorf("the recipient is %s, %v", got, err)
	}
}
