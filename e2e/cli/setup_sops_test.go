package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
)

// clone commits the site, and returns a clone of it.
func (s bootedSite) clone() bootedSite {
	s.t.Helper()
	clitest.CommitFolder(s.t, s.dir)
	clone := bootedSite{s.t, s.t.TempDir()}
	clitest.RunGit(s.t, s.dir, "clone", "-q", ".", clone.dir)
	return clone
}

// apart runs a command in the site's folder in a process of its own, which remembers no decrypted file.
func (s bootedSite) apart(env []string, args ...string) result {
	s.t.Helper()
	command := exec.CommandContext(s.t.Context(), os.Args[0], args...)
	var out, errOut strings.Builder
	command.Dir, command.Env, command.Stdout, command.Stderr = s.dir, slices.Concat(os.Environ(), env, []string{asProvision + "=1"}), &out, &errOut
	if err := command.Run(); command.ProcessState == nil {
		s.t.Fatal(err)
	}
	r := result{command.ProcessState.ExitCode(), out.String(), errOut.String()}
	checkAdvice(s.t, args, r)
	return r
}

// rulesFound returns the rules of the findings of a validation that passes.
func (s bootedSite) rulesFound(env ...string) (rules []inventory.Rule) {
	s.t.Helper()
	r := s.apart(env, "inventory", "validate", "--inventory", "nodes", "-o", "json")
	var report struct{ Findings inventory.Findings }
	if err := json.Unmarshal([]byte(r.out), &report); err != nil || r.status != exitDone {
		s.t.Fatalf("%v: %+v", err, r)
	}
	for _, f := range report.Findings {
		rules = append(rules, f.Rule)
	}
	return slices.Compact(rules)
}

// plainSite is the folder of the README after cluster init, and the working directory. token is in its bundle.
func plainSite(t *testing.T) (s bootedSite, token string) {
	t.Helper()
	s = newBootedSite(t)
	t.Chdir(s.dir)
	s.put(".gitignore", "/bmc-password\n/state\n")
	s.put("bmc-password", "0123: #secret\n")
	s.put("nodes/_defaults.yaml", textOf(t, "nodes/_defaults.yaml")+"bmc:\n  username: op # ours\n  passwordFile: bmc-password\n")
	for i := 1; i <= 4; i++ {
		file := fmt.Sprintf("nodes/prod/n-%d.yaml", i)
		s.put(file, textOf(t, file)+fmt.Sprintf("bmc:\n  address: 127.80.128.%d\n", i))
	}
	s.init(plainAnswers).says(t, exitDone)
	_, token, _ = strings.Cut(textOf(t, "configs/prod/secrets.yaml"), "bootstraptoken: ")
	token, _, _ = strings.Cut(token, "\n")
	return s, token
}

func passwordOf(t *testing.T, b inventory.BMC) string {
	t.Helper()
	password, err := b.Password(t.Context(), inventory.Secrets{})
	if err != nil {
		t.Fatal(err)
	}
	return password
}

var setupAnswers = strings.Fields("init --no-doctor --interface lo --other-dhcp yes --gateway none --dns none --cluster prod --bmc 127.80.128.1 --bmc-username op --fetch-ipxe no")

func TestI9InitEncryptsThePasswordWithANewKey(t *testing.T) {
	key := clitest.UseSopsWithEmptyHome(t)
	const password = "0x10 #s3cret"
	keys := make([]string, 0, 3)
	for name, answer := range map[string]func() result{
		"typed": func() result { return provisionAt(t, strings.NewReader(password+"\n\n"), true, setupAnswers...) },
		"a pipe": func() result {
			return provision(t, append(setupAnswers, "--sops", "--bmc-password-file", pipeOf(t, password+"\n"))...)
		},
		"a variable": func() result {
			t.Setenv("BMC_PASSWORD", password)
			return provision(t, append(setupAnswers, "--sops")...)
		},
	} {
		s := bootedSite{t, t.TempDir()}
		t.Chdir(s.dir)
		r := answer()
		r.says(t, exitDone)
		s.put("nodes/prod/n-1.yaml", "serial: S1\n")
		if got := passwordOf(t, s.node(0).BMC); got != password || s.filesWith("s3cret") != nil || s.filesWith("AGE-SECRET") != nil {
			t.Errorf("%s: the password is %q, and in plain text in %v", name, got, s.filesWith("s3cret"))
		}
		if told := r.out + r.err; strings.Contains(told, "s3cret") || strings.Contains(told, "AGE-SECRET") || strings.Contains(told, key) != (len(keys) == 0) {
			t.Errorf("%s: the output is\n%s", name, told)
		}
		if clone := s.clone(); !clitest.Exists(clone.path(s.node(0).BMC.PasswordFile)) {
			t.Errorf("%s: a clone lacks the password", name)
		}
		keys = append(keys, textOf(t, key))
	}
	if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 || len(slices.Compact(keys)) != 1 {
		t.Errorf("the key was replaced, or has another mode: %v, %v", info, err)
	}
}

func TestNothingIsWrittenWithoutSopsOrAPlaceForTheKey(t *testing.T) {
	key := clitest.UseSopsWithEmptyHome(t)
	s := bootedSite{t, t.TempDir()}
	t.Chdir(s.dir)
	t.Setenv("BMC_PASSWORD", "a")
	t.Setenv("SOPS_AGE_KEY_FILE", s.path("keys/age.txt"))
	provision(t, append(setupAnswers, "--sops")...).says(t, exitUsage, "inside the repository")
	t.Setenv("SOPS_AGE_KEY_FILE", key)
	t.Setenv("PATH", t.TempDir())
	provision(t, append(setupAnswers, "--sops")...).says(t, exitUsage, "sops is not installed")
	if files := s.filesWith(""); files != nil || clitest.Exists(key) {
		t.Errorf("written: %v; the key: %t", files, clitest.Exists(key))
	}
	s = newBootedSite(t)
	s.take("configs/prod/secrets.yaml")
	s.changesNothing(plainAnswers+" --sops", exitUsage, "sops is not installed")
	s.put(".sops.yaml", "creation_rules: [{age: age1}]\n")
	s.changesNothing(plainAnswers, exitUsage, "--sops=false")
	s.init(plainAnswers+" --sops=false").says(t, exitDone, "secrets.yaml")
}

func TestClusterInitFollowsTheRuleAndACloneNeedsNoKey(t *testing.T) {
	key := clitest.UseSopsWithEmptyHome(t)
	s := newBootedSite(t)
	t.Chdir(s.dir)
	s.take("configs/prod/secrets.yaml")
	s.put(".gitignore", "/state\n")
	provision(t, "init", "--sops").says(t, exitDone, key)
	s.changesNothing("--sops --endpoint https://192.0.2.10:6443", exitUsage, "--sops")
	s.init(plainAnswers).says(t, exitDone, "secrets.sops.yaml")
	s.changesNothing("--sops", exitDone, "up to date")
	if plain := s.filesWith("bootstraptoken: "); !slices.Equal(plain, []string{"configs/prod/secrets.sops.yaml"}) || s.filesWith("bootstraptoken: ENC[") == nil {
		t.Errorf("the bundle is in %v, or not encrypted", plain)
	}
	clone, unchecked := s.clone(), []inventory.Rule{inventory.RuleConfigUnchecked}
	if s.config(1) != clone.config(1) {
		t.Error("the clone renders another config")
	}
	other := "HOME=" + t.TempDir()
	for name, tt := range map[string]struct {
		env  []string
		want []inventory.Rule
	}{"with the key": {nil, nil}, "without it": {[]string{other}, unchecked}, "without sops": {[]string{"PATH=" + t.TempDir()}, unchecked}} {
		if diff := cmp.Diff(tt.want, clone.rulesFound(tt.env...)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	if os.Geteuid() == 0 {
		if found := clone.rulesFound(other, "SUDO_UID=65534", "SUDO_HOME="+os.Getenv("HOME")); found != nil {
			t.Errorf("under sudo: %v", found)
		}
	}
}

func TestACloneOfAPlainFolderValidatesWithAWarning(t *testing.T) {
	clitest.UseEmptyHome(t)
	s, _ := plainSite(t)
	clone := s.clone()
	if found := clone.rulesFound(); !slices.Equal(found, []inventory.Rule{inventory.RuleConfigUnchecked}) {
		t.Errorf("found %v", found)
	}
	clone.apart(nil, "config", "render", "n-1", "--inventory", "nodes").says(t, exitUsage, "init --sops")
	clone.take("configs/prod/.gitignore") // now the path is a mistake
	clone.apart(nil, "inventory", "validate", "--inventory", "nodes").says(t, exitUsage, "secrets.yaml")
}

func TestAPlainFolderIsConvertedWithTheSameKeysAlsoAfterAFailure(t *testing.T) {
	clitest.UseSopsWithEmptyHome(t)
	for _, convert := range []string{"init --sops", "cluster init prod --sops"} {
		s, token := plainSite(t)
		config, bundle := s.config(1), textOf(t, "configs/prod/secrets.yaml")
		works := func(when string, plain ...string) {
			t.Helper()
			if diff := cmp.Diff(plain, append(s.filesWith("#secret"), s.filesWith(token)...)); diff != "" {
				t.Errorf("%s, %s: files with plain secrets (-want +got):\n%s", convert, when, diff)
			}
			if s.config(1) != config || passwordOf(t, s.node(1).BMC) != "0123: #secret" {
				t.Errorf("%s, %s: the config or the password has changed", convert, when)
			}
		}
		s.put(".sops.yaml", "creation_rules:\n- {path_regex: bmc-password, age: nonsense}\n")
		provision(t, strings.Fields(convert)...).says(t, exitUsage, "secrets.sops.yaml", "bmc-password.sops.yaml")
		works("after a failure", "bmc-password", "configs/prod/secrets.yaml")
		s.take(".sops.yaml")
		provision(t, strings.Fields(convert)...).says(t, exitDone)
		works("at the end")
		s.put("configs/prod/secrets.yaml", bundle)
		provision(t, strings.Fields(convert)...).says(t, exitDone)
		works("after an interruption before the last step")
		if found := s.clone().rulesFound(); found != nil || !strings.Contains(textOf(t, "nodes/_defaults.yaml"), "# ours") {
			t.Errorf("%s: a clone has the findings %v, or a comment is lost", convert, found)
		}
	}
}

func TestAConversionKeepsWhatIsNotItsOwn(t *testing.T) {
	clitest.UseSopsWithEmptyHome(t)
	s, _ := plainSite(t)
	outside := filepath.Join(t.TempDir(), "password")
	writeFile(t, outside, "of the host\n")
	s.put("nodes/prod/n-1.yaml", strings.Replace(textOf(t, "nodes/prod/n-1.yaml"), "bmc:\n", "bmc:\n  passwordFile: "+outside+"\n", 1))
	s.put("nodes/lab/n-9.yaml", "serial: S9\nbmc: {passwordFile: bmc-password}\n")
	s.put("configs/prod/secrets.sops.yaml", "other: keys\n")
	s.init("--sops").says(t, exitRefused, "secrets.sops.yaml")
	if s.take("configs/prod/secrets.sops.yaml") != "other: keys\n" {
		t.Error("an existing file was replaced")
	}
	s.init("--sops").says(t, exitDone)
	for i, want := range []string{"bmc-password", outside, "bmc-password.sops.yaml"} {
		if got := s.node(i).BMC.PasswordFile; got != want || !clitest.Exists(got) {
			t.Errorf("%s names %s, want %s; it exists: %t", s.node(i).Name, got, want, clitest.Exists(got))
		}
	}
}
