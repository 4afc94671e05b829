package cli_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
)

// commitSecrets commits the operator's files. The emulated machines share their directory.
func commitSecrets(t *testing.T, dir string, paths ...string) {
	t.Helper()
	clitest.RunGit(t, dir, "init")
	clitest.RunGit(t, dir, append([]string{"add", "--all"}, paths...)...)
	clitest.RunGit(t, dir, "commit", "--allow-empty", "--message", "Change the secrets")
}

func TestI25ARemovedRecipientOpensNothingThatARotationWrites(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{}, 1)
	dir, staying, leaving := folderOf(s.Fleet), needs.NewKeys(t), needs.NewKeys(t)
	s.env = []string{"SOPS_AGE_KEY_FILE=" + staying.KeyFile, "PATH=" + filepath.Dir(staying.Program) + ":" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	files := []string{filepath.Join(dir, rotatedBundle), filepath.Join(dir, "generated/talosconfig.yaml")}
	s.run(dir, "mv", "generated/talosconfig", files[1])
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "secretsBundle:", "talosconfig: ../../generated/talosconfig.yaml\nsecretsBundle:")
	needs.Keys{Program: staying.Program, Recipient: staying.Recipient + "," + leaving.Recipient}.Encrypt(t, files...)
	s.encrypted = true
	put(t, s.Fleet, ".sops.yaml", "creation_rules:\n- age: "+staying.Recipient+"\n")
	commitSecrets(t, dir, files...)

	var plan struct{ Storage bundlefile.Storage }
	if err := json.Unmarshal([]byte(s.rotate(exitDone, "--secrets", rotation.TalosCA, "--dry-run", "-o", "json").out), &plan); err != nil {
		t.Fatal(err)
	}
	if got := plan.Storage; !slices.Equal(got.Recipients, []string{staying.Recipient}) || !slices.Equal(got.Removed, []string{leaving.Recipient}) {
		t.Errorf("the plan has %+v", got)
	}
	s.rotate(exitDone, "--secrets", rotation.TalosCA)
	copies, _ := filepath.Glob(filepath.Join(plan.Storage.Copy, "../*.yaml"))
	for _, file := range slices.Concat(files, copies) {
		s.run(dir, "sh", "-c", `sops --decrypt "$0" && ! SOPS_AGE_KEY_FILE="$1" sops --decrypt "$0"`, file, leaving.KeyFile)
	}
	s.loseWorkingTree()
	s.provision("config", "diff", "--cluster", "prod")
}

func TestI25NoNodeIsInstalledWithRetiredOrForeignSecrets(t *testing.T) {
	t.Parallel()
	s := newRenderedSite(t, fleet.Config{TalosVersion: after, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}}, "v1.35.0", "# none\n")
	dir := folderOf(s.Fleet)
	key := regexp.MustCompile(`secretboxencryptionsecret: .*`).FindString(textOf(t, filepath.Join(dir, rotatedBundle)))
	retired := "secretboxencryptionsecret: " + base64.StdEncoding.EncodeToString(make([]byte, 32))
	reinstall := func(cluster, node string, consent ...string) result {
		return provision(t, append([]string{"install", "--config", s.ConfigFile(), "--cluster", cluster, "--node", node, "--reinstall", node, "--no-drain"}, consent...)...)
	}
	edit(t, s.Fleet, rotatedBundle, key, retired)
	reinstall("prod", "node-03", "--yes").says(t, exitRefused, "encryption key")
	edit(t, s.Fleet, rotatedBundle, retired, key)

	own := textOf(t, filepath.Join(dir, rotatedBundle))
	foreign, err := clusterSecrets()
	if err != nil {
		t.Fatal(err)
	}
	put(t, s.Fleet, rotatedBundle, foreign)
	reinstall("prod", "node-04", "--yes", "--accept-data-loss").says(t, exitRefused, "reject")
	put(t, s.Fleet, rotatedBundle, own)

	if err := errors.Join(os.Mkdir(filepath.Join(dir, "nodes/staging"), 0o700), os.Rename(filepath.Join(dir, "nodes/prod/node-04.yaml"), filepath.Join(dir, "nodes/staging/node-04.yaml"))); err != nil {
		t.Fatal(err)
	}
	defaults := textOf(t, filepath.Join(dir, "nodes/prod/_defaults.yaml"))
	put(t, s.Fleet, "nodes/staging/_defaults.yaml", strings.Replace(defaults, s.machine("node-01").IP.String(), s.machine("node-04").IP.String(), 1))
	edit(t, s.Fleet, "nodes/staging/node-04.yaml", "worker", "controlplane")
	reinstall("prod", "node-03", "--dry-run").says(t, exitDone, "cluster ID")
	reinstall("staging", "node-04", "--yes").says(t, exitRefused, "cluster ID")
	for _, m := range s.Machines() {
		if len(m.StoredConfig()) == 0 || len(m.SentConfigs()) > 0 {
			t.Errorf("%s was wiped", m.Name)
		}
	}
}

const markedValue = "m4rked-s3cret"

// putMarkedPatches writes a patch for each kind of source. Their settings move in a migration, and partly to another file.
func putMarkedPatches(t *testing.T, s bootedSite, keys needs.Keys) {
	t.Helper()
	patch := func(name, value string) string {
		return fmt.Sprintf("machine:\n  nodeAnnotations:\n    %s: \"%s\"\ncluster:\n  scheduler:\n    env:\n      %[1]s: \"%[2]s\"\n", name, value)
	}
	for _, source := range []string{"sops", "ignored", "excluded", "filtered"} {
		s.put("patches/all/"+source+".yaml", patch(source, markedValue+source))
	}
	for _, extension := range []string{"tpl", "tmpl"} {
		s.put("patches/all/data.yaml."+extension, patch(extension, "{{ .Data.token }}"))
	}
	s.put("patches/data.yaml", "token: "+markedValue+"\n")
	keys.Encrypt(t, s.path("patches/all/sops.yaml"), s.path("patches/data.yaml"))
}

func TestI25NoWritingCommandLetsGitCommitASecret(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{TalosVersion: before}, 1)
	dir, keys := folderOf(s.Fleet), needs.NewKeys(t)
	site := bootedSite{t, dir}
	s.env = []string{"SOPS_AGE_KEY_FILE=" + keys.KeyFile, "PATH=" + filepath.Dir(keys.Program) + ":" + os.Getenv("PATH"), "HOME=" + t.TempDir()}
	clitest.RunGit(t, dir, "init")
	clitest.RunGit(t, dir, "config", "filter.crypt.clean", "tr a-z n-za-m")
	site.put(".git/info/exclude", "/*\n!/nodes\n!/patches\n!/configs\n!/adopted*\n/patches/all/excluded.yaml\n") // the emulated machines are beside them
	site.put(".gitignore", "/patches/all/ignored.yaml\n")
	site.put(".gitattributes", "filtered.yaml filter=crypt\n")
	putMarkedPatches(t, site, keys)
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "../../p.yaml]", "../../patches/all/, '../../patches/{{ .labels.role }}/']\ndataFiles: [../../patches/data.yaml]")

	run := func(status int, line string) {
		t.Helper()
		r := site.apart(s.env, strings.Fields(line+" --config "+s.ConfigFile())...)
		r.says(t, status)
		commitSecrets(t, dir, ".")
		visible := r.out + r.err + clitest.RunGit(t, dir, "log", "--patch", "--text")
		for _, secret := range []string{markedValue, s.first.Cluster.Secret, "UFJJVkFURSBLRV", "BSSVZBVEUgS0VZ", "QUklWQVRFIEtF"} { // the last are PRIVATE KEY in base64
			if i := strings.Index(visible, secret); i >= 0 {
				t.Fatalf("%s shows or commits a secret:\n%s", line, visible[max(i-600, 0):i+len(secret)])
			}
		}
	}
	run(exitDone, "config apply --cluster prod --dry-run")
	run(exitDone, "config apply --cluster prod --yes")
	adopt := "cluster adopt prod --talosconfig generated/talosconfig --members " + s.machine("node-01").IP.String() + " --secret-key machine.nodeAnnotations --secret-key cluster.scheduler.env"
	run(exitDone, adopt+" --inventory adopted-nodes --out adopted")
	run(exitDone, adopt+" --inventory adopted-nodes-2 --out adopted-2 --secrets "+rotatedBundle+" --patches patches/all/sops.yaml,patches/all/ignored.yaml,patches/all/excluded.yaml,patches/all/filtered.yaml")

	bundle := textOf(t, site.path(rotatedBundle))
	site.put("patches/bundle.yaml", bundle)
	site.put("patches/filtered.yaml", bundle)
	keys.Encrypt(t, site.path("patches/bundle.yaml"))
	site.put("configs/tracked/talosconfig", "")
	site.put("configs/included/.gitignore", "!/talosconfig\n")
	for i, source := range []string{rotatedBundle, "patches/bundle.yaml", "patches/filtered.yaml"} {
		line := "cluster init prod --endpoint https://192.0.2.1:6443 --secrets " + source + " --out configs/"
		run(exitDone, line+strconv.Itoa(i))
		run(exitRefused, line+"included")
	}
	run(exitRefused, "config render node-01 --out configs/tracked/talosconfig")
	run(exitRefused, "cluster kubeconfig prod --force --out configs/tracked/talosconfig")

	from := rotatedBundle
	for _, to := range []string{"patches/filtered.yaml", "patches/untracked.yaml", "patches/bundle.yaml"} {
		site.put(to, textOf(t, site.path(from)))
		if to == "patches/bundle.yaml" {
			keys.Encrypt(t, site.path(to))
		}
		edit(t, s.Fleet, "nodes/prod/_defaults.yaml", from, to)
		run(exitDone, "cluster rotate prod --yes --secrets talos-ca")
		from = to
	}
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosVersion: "+before, "talosVersion: "+after)
	run(exitDone, "config migrate --cluster prod --yes")
	if moved, _ := filepath.Glob(site.path("patches/controlplane/*")); len(moved) < 6 {
		t.Errorf("the control planes have only got %q", moved)
	}
}

func TestI25ClusterInitGivesAnImportedBundleTodaysRecipientsAndNamesItsTwin(t *testing.T) {
	keys, leaving := needs.Sops(t), needs.NewKeys(t).Recipient
	s, outside := newBootedSite(t), filepath.Join(t.TempDir(), "secrets.yaml")
	if err := os.Rename(s.path("configs/prod/secrets.yaml"), outside); err != nil {
		t.Fatal(err)
	}
	needs.Keys{Program: keys.Program, Recipient: keys.Recipient + "," + leaving}.Encrypt(t, outside)
	s.put(".sops.yaml", "creation_rules:\n- age: "+keys.Recipient+"\n")
	s.put("nodes/twin/t-1.yaml", "serial: T1\nlabels: {role: controlplane}\ninstallDisk: /dev/sda\nclusterEndpoint: https://192.0.2.99:6443\n"+
		"versionContract: v1.14\nkubernetesVersion: v1.35.0\nsecretsBundle: "+outside+"\n")
	s.init(plainAnswers+" --secrets "+outside).says(t, exitDone, keys.Recipient, "cluster ID")
	if strings.Contains(textOf(t, s.path("configs/prod/secrets.sops.yaml")), leaving) {
		t.Error("the copy has the recipient that .sops.yaml lacks")
	}
}

func TestClusterInitProposesNoInstallationForANewTalosconfig(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init(plainAnswers).says(t, exitDone, "provision install")
	err := os.Remove(s.path("configs/prod/talosconfig"))
	if r := s.init(""); err != nil || r.status != exitDone || strings.Contains(r.out, "provision install") {
		t.Errorf("%v: %+v", err, r)
	}
}

func TestI25ARotationRefusesACommittedPlainBundleUntilItIsEncrypted(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{}, 1)
	dir := folderOf(s.Fleet)
	s.env = []string{"PATH=" + filepath.Dir(needs.Cached(t, "sops")) + ":" + os.Getenv("PATH"), "SOPS_AGE_KEY_FILE=" + needs.NewKeys(t).KeyFile}
	commitSecrets(t, dir, rotatedBundle)
	_, remedy, _ := strings.Cut(s.rotate(exitRefused, "--secrets", rotation.TalosCA).err, "`provision ")
	remedy, _, _ = strings.Cut(remedy, "`")
	s.wantPass("")
	s.run(dir, append([]string{os.Args[0]}, strings.Fields(remedy)...)...)
	s.rotate(exitDone, "--secrets", rotation.TalosCA, "--dry-run")
}
