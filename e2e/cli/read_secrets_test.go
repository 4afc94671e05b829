package cli_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestI25ACredentialThatACommandReadsStaysOutOfGit(t *testing.T) {
	t.Parallel()

	for line, file := range map[string]string{
		"cluster backup verify prod --identity":                       "backup-key.txt",
		"cluster adopt other --dry-run --talosconfig":                 "clusterconfig/talosconfig",
		"cluster rotate prod --from-cluster --talosconfig":            "talosconfig",
		"cluster init other --secrets":                                "talsecret.yaml",
		"upgrade prod --dry-run --kubeconfig":                         "admin.conf",
		"status --server https://127.0.0.1:1 --token-file":            "token",
		"bmc info --address 127.0.0.1:1 --username a --password-file": "password",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()

			s := newSiteWithoutSecrets(t)
			s.put(file, markedValue+"\n")

			s.run(line + " " + file) // most fail, and must protect the file all the same
			commitSecrets(t, s.dir, ".")

			if strings.Contains(clitest.RunGit(t, s.dir, "log", "--patch"), markedValue) {
				t.Errorf("git has %s", file)
			}
		})
	}
}

func TestI25ATrackedCredentialIsReportedAndStillUsed(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	s.put("configs/prod/.gitignore", "/talosconfig\n")
	commitSecrets(t, s.dir, ".")

	r := s.run("config render n-1 --out " + filepath.Join(t.TempDir(), "n-1.yaml"))
	r.says(t, exitDone)
	clitest.RunLines(t, s.dir, clitest.FindPrintedSteps(r.err, "git")...)
	commitSecrets(t, s.dir, ".")

	if clitest.RunGit(t, s.dir, "ls-files", plainBundle) != "" || !clitest.Exists(s.path(plainBundle)) {
		t.Error("the printed command has not taken the bundle out of git, or has deleted it")
	}
}

func TestI25ANewPatchWithACredentialStaysOutOfGitAndHasACopy(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	s.run("cluster init prod "+plainAnswers).says(t, exitDone)

	const folder = "configs/prod/all/"

	secret := map[string]string{
		"registry.yaml": "{apiVersion: v1alpha1, kind: RegistryAuthConfig, name: r.example.net, username: a, password: " + markedValue + "}\n",
		"proxy.yaml":    proxyWithPassword,
		"manifest.yaml": "apiVersion: v1alpha1\nkind: KubeInlineManifestConfig\nname: a\nmanifest: |\n" +
			"  {apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {word: " + markedValue + "}}\n",
	}

	for name, text := range secret {
		s.put(folder+name, text)
	}

	s.put(folder+"plain.yaml", "machine: {env: {no_proxy: .example.net}}\n")
	s.run("inventory validate").says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	if committed := clitest.RunGit(t, s.dir, "log", "--patch"); strings.Contains(committed, markedValue) || !strings.Contains(committed, "no_proxy: .example.net") {
		t.Errorf("want only the plain patch in git:\n%s", committed)
	}

	s.cleanAndRestore("config render n-1", plainBundle, folder+"registry.yaml", folder+"proxy.yaml", folder+"manifest.yaml")

	s.put(folder+"plain.yaml", secret["proxy.yaml"])
	s.run("inventory validate").says(t, exitDone, folder+"plain.yaml")
}

func TestI25ANewPatchWithACredentialStaysOutOfGitBesideADaemon(t *testing.T) {
	t.Parallel()

	running := newRenderedSite(t, fleet.Config{TalosVersion: after, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}}, "v1.35.0", "# none\n")
	s := withOwnHome(bootedSite{t, folderOf(running.Fleet)})
	s.put("patches/plain.yaml", "# none\n")
	edit(t, running.Fleet, "nodes/prod/_defaults.yaml", "../../p.yaml]", "../../patches/]")
	commitSecrets(t, s.dir, "patches")
	startDaemon(t, running.Fleet)

	for i, line := range []string{"reload", "config apply --cluster prod --dry-run --no-drain", "plan --cluster prod"} {
		s.put(fmt.Sprintf("patches/%d.yaml", i), proxyWithPassword)
		s.run(line)
		commitSecrets(t, s.dir, "patches")

		if strings.Contains(clitest.RunGit(t, s.dir, "log", "--patch"), markedValue) {
			t.Fatalf("git has the password after %s", line)
		}
	}
}

func TestI25SecretsOfABranchStayOutOfGitAfterASwitch(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	commitSecrets(t, s.dir, ".")
	clitest.RunGit(t, s.dir, "switch", "--create", "new-cluster")

	s.run("cluster init prod "+plainAnswers).says(t, exitDone)
	s.put("configs/prod/all/proxy.yaml", proxyWithPassword)
	s.run("config render n-1 --out n-1.yaml").says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	clitest.RunGit(t, s.dir, "switch", "-")

	if taken := clitest.RunGit(t, s.dir, "add", "--all", "--dry-run"); taken != "" || !clitest.Exists(s.path(plainBundle)) {
		t.Errorf("on the other branch, git would take:\n%s", taken)
	}
}

func TestARepositoryOfDotfilesIsLeftAlone(t *testing.T) {
	t.Parallel()

	s := newSiteWithoutSecrets(t)
	clitest.RunGit(t, s.home, "init")
	writeFile(t, filepath.Join(s.home, "key.txt"), markedValue)

	s.run("cluster backup verify prod --identity " + filepath.Join(s.home, "key.txt"))

	if clitest.Exists(filepath.Join(s.home, ".gitignore")) {
		t.Error("it has got a .gitignore")
	}
}

func TestI25TheBMCPasswordOfABranchStaysOutOfGitAfterASwitch(t *testing.T) {
	t.Parallel()

	s := withOwnHome(bootedSite{t, t.TempDir()})
	commitSecrets(t, s.dir, ".")
	clitest.RunGit(t, s.dir, "switch", "--create", "first-rack")

	s.put("bmc-password", markedValue+"\n")
	s.run(strings.Join(setupAnswers, " ")+" --bmc-password-file bmc-password").says(t, exitDone)
	commitSecrets(t, s.dir, ".")

	clitest.RunGit(t, s.dir, "switch", "-")

	if taken := clitest.RunGit(t, s.dir, "add", "--all", "--dry-run"); taken != "" {
		t.Errorf("on the other branch, git would take:\n%s", taken)
	}
}
