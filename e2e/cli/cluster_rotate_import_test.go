package cli_test

import (
	"context"
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// credentialSite is a cluster with one control plane, whose configs are rendered from a bundle.
type credentialSite struct{ upgradeSite }

func newCredentialSite(t *testing.T, workers int) credentialSite {
	t.Helper()
	config := fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: workers}}}
	return credentialSite{newRenderedSite(t, config, "v1.35.0", "# none\n")}
}

func (s credentialSite) path(name string) string { return filepath.Join(folderOf(s.Fleet), name) }

// follow runs the command with a prefix that a result names in backticks. FILE stands for a file of the site.
func (s credentialSite) follow(r result, prefix, file string, more ...string) result {
	s.t.Helper()
	found := regexp.MustCompile("`provision (" + prefix + "[^`]*)`").FindStringSubmatch(r.out + r.err)
	if found == nil {
		s.t.Fatalf("no command %q is named:\n%s%s", prefix, r.out, r.err)
	}
	words := strings.Fields(strings.ReplaceAll(found[1], "FILE", s.path(file)))
	return provision(s.t, slices.Concat(words, more, []string{"--config", s.ConfigFile()})...)
}

func (s credentialSite) readTalosconfig(name string) *clientconfig.Config {
	s.t.Helper()
	text, err := secret.Read(s.t.Context(), input.Config, s.path(name))
	if err != nil {
		s.t.Fatal(err)
	}
	config, err := clientconfig.FromBytes(text.Data)
	if err != nil {
		s.t.Fatal(err)
	}
	return config
}

// isAdmin reports whether the control plane lets the context prod of a talosconfig read its config.
func (s credentialSite) isAdmin(name string) bool {
	s.t.Helper()
	config := s.readTalosconfig(name)
	config.Context = "prod"
	data, _ := config.Bytes() // it was parsed from YAML
	access, err := talos.ParseAccess(data, "")
	if err != nil {
		s.t.Fatal(err)
	}
	_, _, err = talos.Admin{Access: access}.Configs(s.t.Context(), s.Machines()[0].IP.String())
	return err == nil
}

// rotateCA runs talosctl with the talosconfig "theirs", which it replaces.
func (s credentialSite) rotateCA(args ...string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience) // it waits for the kubelet without a limit
	defer cancel()
	first := s.Machines()[0].IP.String()
	command := exec.CommandContext(ctx, needs.Cached(s.t, "talosctl"), append([]string{
		"rotate-ca", "--dry-run=false", "--talosconfig", "theirs", "--output", "theirs", "--endpoints", first, "--nodes", first, "--control-plane-nodes", first,
	}, args...)...)
	command.Dir = folderOf(s.Fleet)
	if out, err := command.CombinedOutput(); err != nil {
		s.t.Fatalf("talosctl: %v\n%s", err, out[max(0, len(out)-2000):])
	}
}

// It is not parallel, because the key of sops is in the environment.
func TestARotationByTalosctlIsRecognisedAndImportedByTheNamedCommand(t *testing.T) {
	needs.Cached(t, "talosctl")
	keys := needs.Sops(t)
	s := newCredentialSite(t, 0) // talosctl would reach a worker through the control plane, and the emulator does not forward
	const ours, bundle, imports = "generated/talosconfig", "generated/secrets.yaml", "cluster rotate prod --from-cluster"
	put(t, s.Fleet, "theirs", textOf(t, s.path(ours)))
	before := s.readTalosconfig(ours)
	before.Contexts["prod"].Endpoints, before.Contexts["prod"].Nodes = []string{"cp.example"}, []string{"worker.example"}
	before.Context, before.Contexts["lab"] = "lab", &clientconfig.Context{Endpoints: []string{"lab.example"}}
	if err := before.Save(s.path(ours)); err != nil {
		t.Fatal(err)
	}
	keys.Encrypt(t, s.path(ours), s.path(bundle))
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "secretsBundle:", "talosconfig: ../../"+ours+"\nsecretsBundle:")
	s.provision("install", "--yes").says(t, exitDone) // the state now knows the machines

	s.rotateCA()
	var named result
	for _, command := range []string{"plan", "config apply --dry-run", "cluster health", "config diff"} {
		if named = s.provision(strings.Fields(command)...); !strings.Contains(named.out+named.err, "likely cause is `talosctl rotate-ca`") ||
			!strings.Contains(withoutConfig(named.out+named.err), "`provision "+imports+" --talosconfig FILE`") {
			t.Errorf("%s does not name the cause and the command:\n%s%s", command, named.out, named.err)
		}
	}
	stored := textOf(t, s.path(bundle))
	s.provision("cluster", "rotate", "--from-cluster", "--yes").says(t, exitFailed, "--talosconfig FILE")
	s.follow(named, imports, "theirs", "--dry-run").says(t, exitDone, "Talos CA", "Kubernetes CA")
	s.follow(named, imports, "theirs").says(t, exitRefused, "--yes")
	if textOf(t, s.path(bundle)) != stored {
		t.Fatal("the bundle was written without consent")
	}
	old := textOf(t, s.path(ours))
	done := s.follow(named, imports, "theirs", "--yes")
	if done.says(t, exitDone); regexp.MustCompile(`BEGIN|LS0tLS1`).MatchString(done.out + done.err) {
		t.Errorf("a key is printed:\n%s%s", done.out, done.err)
	}
	s.provision("config", "diff").says(t, exitDone)
	s.follow(done, "cluster kubeconfig", "", "--out", s.path("kubeconfig")).says(t, exitDone)

	// Another clone still has the old talosconfig.
	put(t, s.Fleet, ours, old)
	warned := provision(t, "inventory", "validate", "--config", s.ConfigFile())
	warned.says(t, exitDone)
	s.follow(warned, imports, "").says(t, exitDone)
	after := s.readTalosconfig(ours)
	if !s.isAdmin(ours) || !input.Encrypted([]byte(textOf(t, s.path(ours)))) || !input.Encrypted([]byte(textOf(t, s.path(bundle)))) {
		t.Error("the talosconfig does not work, or a file is no longer encrypted")
	}
	renewed := before.Contexts["prod"]
	renewed.CA, renewed.Crt, renewed.Key = after.Contexts["prod"].CA, after.Contexts["prod"].Crt, after.Contexts["prod"].Key
	if diff := cmp.Diff(before.Contexts, after.Contexts); diff != "" || after.Context != "lab" {
		t.Errorf("the current context is %q, and more than the credentials has changed:\n%s", after.Context, diff)
	}

	s.rotateCA("--talos=false")
	for _, command := range []string{"plan", "config apply --dry-run", "cluster health", "config diff"} {
		if named = s.provision(strings.Fields(command)...); !strings.Contains(withoutConfig(named.out+named.err), "`provision "+imports+"`") {
			t.Errorf("%s does not name the command:\n%s%s", command, named.out, named.err)
		}
	}
	pasteNext(t, s.Fleet, s.provision("plan"))
	s.provision("cluster", "health").says(t, exitDone)

	// This is what talosctl leaves if it is interrupted after its first pass.
	ca, err := secrets.NewTalosCA(time.Now(), config.TalosVersion1_14)
	if err != nil {
		t.Fatal(err)
	}
	put(t, s.Fleet, "p.yaml", "machine: {acceptedCAs: [{crt: "+base64.StdEncoding.EncodeToString(ca.CrtPEM)+"}]}")
	s.apply().says(t, exitDone)
	put(t, s.Fleet, "p.yaml", "# none\n")
	refused := s.follow(named, imports, "", "--yes")
	refused.says(t, exitRefused, "half done")
	s.follow(refused, "config apply", "", "--yes").says(t, exitDone)
	s.follow(named, imports, "").says(t, exitDone)
}

func TestI24ADaemonFollowsARotationAndShowsHowToFinishIt(t *testing.T) {
	t.Parallel()
	s := newCredentialSite(t, 1)
	const bundle, talosconfig = "generated/secrets.yaml", "configs/prod/talosconfig"
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", "serve: {probeInterval: 500ms}\nbackup: {folder: "+s.path("backups")+", recipients: ["+clitest.NewBackupKey(t).Recipient().String()+"]}\nupgrade:\n")
	if err := os.MkdirAll(s.path("configs/prod"), 0o700); err != nil {
		t.Fatal(err)
	}
	put(t, s.Fleet, talosconfig, textOf(t, s.path("generated/talosconfig")))
	d := startDaemon(t, s.Fleet)
	isReady := func(c api.Condition) bool { return c.Status == api.ConditionReady }
	d.untilCondition("Ready", isReady)

	b, err := rotation.Parse([]byte(textOf(t, s.path(bundle))))
	if err == nil {
		b, err = b.Begin([]string{rotation.TalosCA, rotation.KubernetesCA, rotation.TrustdToken}, time.Now())
	}
	if err != nil {
		t.Fatal(err)
	}
	text, _ := b.Marshal() // an empty bundle fails the next step
	put(t, s.Fleet, bundle, string(text))
	d.untilCondition("out of sync", func(c api.Condition) bool { return c.Has(api.BlockerOutOfSync) })
	s.provision("cluster", "health").says(t, exitFailed, "pass 1 of 3", "`provision cluster rotate prod`")
	s.provision("cluster", "rotate", "--from-cluster", "--yes").says(t, exitRefused, "unfinished rotation")
	reinstall := []string{"install", "--node", "node-02", "--reinstall", "node-02", "--yes"}
	s.provision(reinstall...).says(t, exitRefused, "trustd token", "`provision cluster rotate prod`")

	for _, row := range ofRotation {
		row.cause(s.upgradeSite)
		s.provision(reinstall...).says(t, exitDone)
		s.provision("config", "diff").says(t, exitDone)
		s.provision("cluster", "backup", "take").says(t, exitDone)
		clears(t, s.Fleet, row.code, d.awaiter())
	}
	d.untilCondition("Ready", isReady)
	s.provision(reinstall...).says(t, exitDone) // only the newest credentials are accepted by now
	s.provision("cluster", "backup", "take").says(t, exitDone)

	// The inventory does not name this talosconfig.
	named := s.provision("cluster", "rotate", "--from-cluster")
	if named.says(t, exitDone); s.isAdmin(talosconfig) {
		t.Error("the old talosconfig works, or was replaced")
	}
	if s.follow(named, "cluster init", "").says(t, exitDone); !s.isAdmin(talosconfig) {
		t.Error("the new talosconfig does not work")
	}
}
