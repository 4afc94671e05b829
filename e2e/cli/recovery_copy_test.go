package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

const plainBundle = "configs/prod/secrets.yaml"

// ownHome is a site whose commands run in its folder, for a user without other recovery copies.
type ownHome struct {
	bootedSite

	home string
	env  []string
}

func withOwnHome(s bootedSite) *ownHome {
	home := s.t.TempDir()

	return &ownHome{s, home, []string{"HOME=" + home, "XDG_STATE_HOME=", "CI="}}
}

// newSiteWithoutSecrets is a repository in which cluster init has to generate the secrets.
func newSiteWithoutSecrets(t *testing.T) *ownHome {
	t.Helper()

	s := withOwnHome(newBootedSite(t))
	s.put(".gitignore", "/state\n")

	if err := os.RemoveAll(s.path("configs")); err != nil {
		t.Fatal(err)
	}

	return s
}

func (s *ownHome) run(line string) result { return s.apart(s.env, strings.Fields(line)...) }

// cleanAndRestore deletes what git ignores, and follows the error of a command that needs it.
func (s *ownHome) cleanAndRestore(line string, files ...string) {
	s.t.Helper()

	before := map[string]string{}
	for _, file := range files {
		before[file] = textOf(s.t, s.path(file))
	}

	clitest.RunGit(s.t, s.dir, "clean", "-xdf", "--exclude", "state")

	r := s.run(line)
	if r.status == exitDone || clitest.Exists(s.path(files[0])) {
		s.t.Fatalf("%s works without the secrets:\n%s%s", line, r.out, r.err)
	}

	clitest.RunLines(s.t, s.dir, clitest.FindPrintedSteps(r.err, "cp")...)

	for file, want := range before {
		if info, err := os.Stat(s.path(file)); err != nil || info.Mode().Perm() != 0o600 || textOf(s.t, s.path(file)) != want {
			s.t.Errorf("after %s, %s is not back as a private file: %v", line, file, err)
		}
	}
}

func TestI25NewSecretsSurviveGitCleanAndTheLossOfTheCheckout(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)

	var written struct{ RecoveryCopy string }
	if err := json.Unmarshal([]byte(s.run("cluster init prod -o json "+plainAnswers).out), &written); err != nil {
		t.Fatal(err)
	}

	if info, err := os.Stat(written.RecoveryCopy); err != nil || info.Mode().Perm() != 0o700 || !strings.HasPrefix(written.RecoveryCopy, s.home) {
		t.Fatalf("%q is no private directory in the home: %v", written.RecoveryCopy, err)
	}

	commitSecrets(t, s.dir, ".")

	for _, line := range []string{"cluster health prod", "cluster kubeconfig prod", "install prod --yes", "config render n-1", "cluster init prod", "cluster backup verify prod"} {
		s.cleanAndRestore(line, plainBundle)
	}

	clone := t.TempDir()
	clitest.RunGit(t, s.dir, "clone", ".", clone)
	clitest.RunLines(t, clone, clitest.FindPrintedSteps(s.run("config render n-1 --inventory "+clone+"/nodes").err, "cp")...)

	if textOf(t, filepath.Join(clone, plainBundle)) != textOf(t, s.path(plainBundle)) {
		t.Error("the clone has got other secrets")
	}
}

func TestI25AClusterThatWasCreatedAgainGetsItsNewSecretsBack(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	commitSecrets(t, s.dir, ".")
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)

	clitest.RunGit(t, s.dir, "clean", "-xdf", "configs", "nodes")
	clitest.RunGit(t, s.dir, "checkout", ".")
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	s.cleanAndRestore("config render n-1", plainBundle)
}

func TestI25NoSecretsAreWrittenWithoutTheirRecoveryCopy(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	s.env = append(s.env, "XDG_STATE_HOME="+os.DevNull)

	s.run("cluster init prod "+plainAnswers).says(t, exitFailed, "XDG_STATE_HOME")

	if clitest.Exists(s.path("configs")) {
		t.Error("the secrets were written")
	}
}

func TestI25ABundleFromAnotherHostGetsACopyAtItsFirstUse(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	s = withOwnHome(s.bootedSite)
	s.apart(append(slices.Clone(s.env), "CI=true"), "inventory", "validate").says(t, exitDone)

	if entries, _ := os.ReadDir(s.home); len(entries) > 0 {
		t.Error("a CI job has left the secrets in the home of its runner")
	}

	s.run("inventory validate").says(t, exitDone)
	s.cleanAndRestore("config render n-1", plainBundle)
}

func TestI25EncryptingABundleEncryptsItsRecoveryCopy(t *testing.T) {
	t.Parallel()

	s, keys := newSiteWithoutSecrets(t).withBMCPassword(), needs.NewKeys(t)
	s.env = append(s.env, "SOPS_AGE_KEY_FILE="+keys.KeyFile, "PATH="+filepath.Dir(keys.Program)+":"+os.Getenv("PATH"))
	s.run("cluster init prod --sops=false "+plainAnswers).says(t, exitDone)

	s.run("init --sops").says(t, exitDone)

	copies, _ := filepath.Glob(filepath.Join(s.home, ".local/state/provision/secrets/prod/*/*-*"))
	if len(copies) != 1 || textOf(t, copies[0]) != textOf(t, s.path("configs/prod/secrets.sops.yaml")) {
		t.Errorf("want the encrypted bundle as the only copy, got %q", copies)
	}
}

func TestI25WholeConfigsSurviveGitClean(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	s.run("cluster init prod --endpoint https://192.0.2.10:6443 --install-disk /dev/sda").says(t, exitDone)
	s.put("nodes/prod/_defaults.yaml", "machineConfig: ../../configs/prod/worker.yaml\n")
	commitSecrets(t, s.dir, ".")

	s.cleanAndRestore("config render n-1", "configs/prod/worker.yaml", plainBundle)
}

func TestI25AnAdoptedClusterGetsItsEditedSecretPatchBack(t *testing.T) {
	t.Parallel()

	patch := "machine: {env: {COMMUNITY: " + markedValue + "}}\n"
	running := newRenderedSite(t, fleet.Config{TalosVersion: after, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}}, "v1.35.0", patch)
	s := withOwnHome(bootedSite{t, t.TempDir()})
	s.put("talosconfig", textOf(t, filepath.Join(folderOf(running.Fleet), "generated/talosconfig")))
	s.put("provision.yaml", "state: "+t.TempDir()+"\n")

	s.run("cluster adopt prod --talosconfig talosconfig --members "+running.machine("node-01").IP.String()).says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	if committed := clitest.RunGit(t, s.dir, "log", "--patch"); strings.Contains(committed, markedValue) || strings.Contains(committed, "+++ b/talosconfig") {
		t.Errorf("git has a secret:\n%s", committed)
	}

	const secretPatch = "configs/prod/all/40-secrets.yaml"

	s.put(secretPatch, strings.ReplaceAll(textOf(t, s.path(secretPatch)), markedValue, "edited"))
	s.run("reload") // like every command that a daemon carries out, it does not read the inventory

	s.cleanAndRestore("config render node-01", plainBundle, secretPatch)
}

const proxyWithPassword = "machine: {env: {https_proxy: 'http://a:" + markedValue + "@proxy.example.net'}}\n"

func TestI25APatchThatWasCleanedWithItsGitignoreComesBackIgnored(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	const kept, deleted = "configs/prod/worker/proxy.yaml", "configs/prod/controlplane/proxy.yaml"

	s.put(kept, proxyWithPassword)
	s.put(deleted, proxyWithPassword)
	s.run("inventory validate").says(t, exitDone)

	clitest.RunLines(t, s.dir, "rm -r "+filepath.Dir(deleted))
	s.run("inventory validate").says(t, exitDone)

	s.cleanAndRestore("config render n-1", plainBundle, kept)
	commitSecrets(t, s.dir, ".")

	if clitest.Exists(s.path(deleted)) || strings.Contains(clitest.RunGit(t, s.dir, "log", "--patch"), markedValue) {
		t.Error("a patch that was deleted on purpose is back, or git has the password")
	}
}

// withBMCPassword gives a site the password file that init writes.
func (s *ownHome) withBMCPassword() *ownHome {
	s.put(".gitignore", "/state\n/bmc-password\n")
	s.put("bmc-password", markedValue+"\n")
	s.put("nodes/_defaults.yaml", textOf(s.t, s.path("nodes/_defaults.yaml"))+"bmc: {username: op, passwordFile: bmc-password}\n")

	return s
}

func TestI25PasswordsTokensAndAPatchThatWasIgnoredByHandSurviveGitClean(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t).withBMCPassword()
	s.put("admin.token", markedValue+"\n")
	s.put("provision.yaml", textOf(t, s.path("provision.yaml"))+"admin: {tokenFile: admin.token}\n")

	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	commitSecrets(t, s.dir, ".")
	s.cleanAndRestore("config render n-1", plainBundle, "bmc-password", "admin.token")

	const patch = "configs/prod/all/licence.yaml"

	s.put("configs/prod/all/.gitignore", "/licence.yaml\n")
	s.put(patch, "machine: {env: {LICENCE: "+markedValue+"}}\n")
	s.run("inventory validate").says(t, exitDone)
	commitSecrets(t, s.dir, ".")
	s.cleanAndRestore("config render n-1", plainBundle, patch)
}

func TestI25SecretsThatAMigrationMovesSurviveGitClean(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	s.put("nodes/prod/_defaults.yaml", strings.Replace(textOf(t, s.path("nodes/prod/_defaults.yaml")), "versionContract: v1.14", "versionContract: v1.13", 1))
	s.put("configs/prod/all/.gitignore", "/licence.yaml\n")
	s.put("configs/prod/all/licence.yaml", "cluster: {scheduler: {env: {LICENCE: "+markedValue+"}}}\n")

	s.run("config migrate --cluster prod --yes").says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	s.cleanAndRestore("config render n-2", plainBundle, "configs/prod/controlplane/licence.yaml")
}

func TestI25EachCheckoutGetsItsOwnFilesBack(t *testing.T) {
	t.Parallel()

	const patch = "configs/prod/all/proxy.yaml"

	s := newSiteWithoutSecrets(t).withBMCPassword()
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	s.put(patch, proxyWithPassword)
	s.run("inventory validate").says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	trial := &ownHome{bootedSite{t, t.TempDir()}, s.home, s.env}
	clitest.RunGit(t, s.dir, "clone", ".", trial.dir)
	clitest.RunLines(t, trial.dir, clitest.FindPrintedSteps(trial.run("config render n-1 --inventory nodes").err, "cp")...)
	trial.put(patch, proxyWithPassword+"# trial\n")
	trial.run("cluster init prod --inventory nodes").says(t, exitDone)

	s.put(patch, proxyWithPassword+"# edited\n")
	s.run("inventory validate").says(t, exitDone)

	s.cleanAndRestore("config render n-1", plainBundle, patch, "bmc-password")
	trial.cleanAndRestore("config render n-1 --inventory nodes", plainBundle, patch)
}

func TestI25ACloneThatTriesSopsLeavesTheCopyOfAPlainCheckoutAlone(t *testing.T) {
	t.Parallel()

	s, keys := newSiteWithoutSecrets(t), needs.NewKeys(t)
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	trial := &ownHome{bootedSite{t, t.TempDir()}, s.home, slices.Clone(s.env)}
	trial.env = append(trial.env, "SOPS_AGE_KEY_FILE="+keys.KeyFile, "PATH="+filepath.Dir(keys.Program)+":"+os.Getenv("PATH"))
	clitest.RunGit(t, s.dir, "clone", ".", trial.dir)
	trial.put(plainBundle, textOf(t, s.path(plainBundle)))
	trial.run("init --sops --inventory nodes").says(t, exitDone)

	s.cleanAndRestore("config render n-1", plainBundle)
}

func TestADaemonUnderSudoFindsAnAgeKeyThatIsNewerThanItself(t *testing.T) {
	t.Parallel()
	needs.Root(t)

	site, keys, home := newCredentialSite(t, 0), needs.NewKeys(t), t.TempDir()
	d := launchDaemon(t, site.Fleet, "SUDO_UID=65534", "SUDO_HOME="+home, "XDG_CONFIG_HOME=", "SOPS_AGE_KEY_FILE=",
		"PATH="+filepath.Dir(keys.Program)+":"+os.Getenv("PATH"))
	d.until("the daemon to lead", d.isReady)

	bootedSite{t, home}.put(".config/sops/age/keys.txt", textOf(t, keys.KeyFile))
	keys.Encrypt(t, site.path(rotatedBundle))
	d.reload()

	site.backup("take", "prod").says(t, exitDone)
}

func TestI25APatchThatAColleagueAddsHasACopyWhereverTheBundleIsKept(t *testing.T) {
	t.Parallel()

	const patch = "configs/prod/all/proxy.yaml"

	keepOutside := func(s *ownHome, reference string) {
		bundle := filepath.Join(s.t.TempDir(), "secrets.yaml")
		clitest.RunLines(s.t, s.dir, "mv "+plainBundle+" "+bundle)

		defaults := textOf(s.t, s.path("nodes/prod/_defaults.yaml"))
		s.put("nodes/prod/_defaults.yaml", strings.Replace(defaults, "../../"+plainBundle, reference+bundle, 1))
	}

	for name, keep := range map[string]func(*testing.T, *ownHome){
		"encrypted in git": func(t *testing.T, s *ownHome) {
			keys := needs.NewKeys(t)
			s.env = append(s.env, "SOPS_AGE_KEY_FILE="+keys.KeyFile, "PATH="+filepath.Dir(keys.Program)+":"+os.Getenv("PATH"))
			s.run("init --sops").says(t, exitDone)
		},
		"outside the repository": func(_ *testing.T, s *ownHome) { keepOutside(s, "") },
		"behind a command":       func(_ *testing.T, s *ownHome) { keepOutside(s, "exec:cat ") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			s := newSiteWithoutSecrets(t)
			s.run("cluster init prod "+plainAnswers).says(t, exitDone)
			keep(t, s)
			commitSecrets(t, s.dir, ".")

			colleague := withOwnHome(bootedSite{t, t.TempDir()})
			colleague.env = append(colleague.env, s.env[len(colleague.env):]...)
			clitest.RunGit(t, s.dir, "clone", ".", colleague.dir)
			colleague.run("inventory validate --inventory nodes").says(t, exitDone)

			if entries, _ := os.ReadDir(colleague.home); len(entries) > 0 {
				t.Error("a clone without plain secrets has got a recovery copy")
			}

			for _, file := range []string{patch, "configs/prod/all/second.yaml"} {
				colleague.put(file, proxyWithPassword)
				colleague.run("inventory validate --inventory nodes").says(t, exitDone)
			}

			commitSecrets(t, colleague.dir, ".")
			colleague.cleanAndRestore("config render n-1 --inventory nodes", patch, "configs/prod/all/second.yaml")
		})
	}
}
