package cli_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
)

// marked matches every secret of a markedSite, also in base64.
var marked = regexp.MustCompile(`(?i).{0,200}(canary|Y2FuYXJ5).{0,50}`)

// markedSite is a cluster with a daemon, and with every source of secrets. It keeps all that is shown.
type markedSite struct {
	upgradeSite
	remoteSite
	keys     needs.Keys
	whole    string // the machine config that the node was installed with
	shown    map[string]string
	hooks    logBuffer
	commands int
}

// configSources are the ways in which a secret reaches a machine config. Each writes a patch, in which SECRET stands for it.
var configSources = map[string]func(s *markedSite, patch string){
	"sops-patch": func(s *markedSite, patch string) {
		s.encrypt("sops.yaml", strings.ReplaceAll(patch, "SECRET", "canary-1"))
	},
	"command-patch": func(s *markedSite, patch string) { // the output of the same command would be cached
		s.commands++
		s.put(fmt.Sprint("printed-", s.commands), strings.ReplaceAll(patch, "SECRET", "canary-2"))
		edit(s.t, s.Fleet, "nodes/prod/_defaults.yaml", fmt.Sprint("printed-", s.commands-1), fmt.Sprint("printed-", s.commands))
	},
	"sops-data": func(s *markedSite, patch string) {
		s.put("a.tmpl", strings.ReplaceAll(patch, "SECRET", "{{ .data.encrypted }}"))
	},
	"host-data": func(s *markedSite, patch string) {
		s.put("b.tmpl", strings.ReplaceAll(patch, "SECRET", "{{ .data.host }}"))
	},
	"whole-config": func(s *markedSite, patch string) {
		patch = strings.ReplaceAll(patch, "SECRET", "canary-5")
		whole := s.whole + "\n---\n" + patch // if Talos cannot load it
		if loaded, err := configpatcher.LoadPatch([]byte(patch)); err == nil {
			patched, err := configpatcher.Apply(configpatcher.WithBytes([]byte(s.whole)), []configpatcher.Patch{loaded})
			if err != nil {
				s.t.Fatal(err)
			}
			text, _ := patched.Bytes() // an empty config fails the next command
			whole = string(text)
		}
		s.encrypt("configs/prod/node-01.yaml", whole)
	},
}

const harmlessPatch = "machine: {sysctls: {vm.a: a}}"

func newMarkedSite(t *testing.T) *markedSite {
	t.Helper()
	s := &markedSite{keys: needs.Sops(t), shown: map[string]string{}}
	t.Setenv("SOME_TOKEN", "canary-6")
	s.upgradeSite = newUpgradeSite(t, fleet.Config{Kubernetes: true, TalosVersion: "v1.13.9", Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	s.whole = textOf(t, filepath.Join(folderOf(s.Fleet), "configs/prod/node-01.yaml"))
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&s.hooks, r.Body) }))
	t.Cleanup(receiver.Close)
	s.put("signing", "whsec_"+strings.Repeat("A", 44))
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "webhooks: [{name: test, url: '"+receiver.URL+"', secretFile: signing}]\ntalos:\n")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", `configPatches: [../../sops.yaml, 'exec:cat ../../printed-0', ../../a.tmpl, ../../b.tmpl]
dataFiles: [../../data.yaml, `+filepath.Join(folderOf(s.Fleet), "host-data.yaml")+`]
bootstrap: [{name: encrypted, manifests: ../../step.yaml}, {name: printed, manifests: 'exec:cat ../../printed-step.yaml'}]
talosconfig:`)
	s.encrypt("data.yaml", "encrypted: canary-3")
	s.put("host-data.yaml", "host: canary-4")
	s.encrypt("step.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {a: 'canary-7 !'}}}")
	s.put("printed-step.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: b, labels: {a: 'canary-8 !'}}}")
	s.writeAll(func(string) string { return harmlessPatch })
	s.remoteSite = newRemoteSite(t, s.Fleet)
	s.daemon.until("the receiver to have its place", func() bool { return strings.Contains(backupOf(t, s.Fleet), "webhook::test") })
	s.daemon.stop() // so that no command waits for it to see an edit; the next one sends the webhooks
	return s
}

func (s *markedSite) put(name, text string) { put(s.t, s.Fleet, name, text) }

func (s *markedSite) encrypt(name, text string) {
	s.put(name, text)
	s.keys.Encrypt(s.t, filepath.Join(folderOf(s.Fleet), name))
}

// writeAll gives each source a patch.
func (s *markedSite) writeAll(patchOf func(source string) string) {
	for source, write := range configSources {
		write(s, patchOf(source))
	}
}

// show runs a command, and keeps its output.
func (s *markedSite) show(args ...string) result {
	s.t.Helper()
	r := provision(s.t, append(args, "--config", s.ConfigFile(), "--log-level", "debug")...)
	s.shown[strings.Join(args, " ")] += r.out + r.err
	return r
}

// showAll runs the commands that report, as text and as JSON.
func (s *markedSite) showAll(commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		for _, format := range []string{"table", "json"} {
			if r := s.show(append(strings.Fields(command), "-o", format)...); strings.Contains(r.err, "--help") {
				s.t.Fatalf("%s: %s", command, r.err)
			}
		}
	}
}

// I9: whoever rejects a secret quotes it. The messages must still say what was rejected, and why.
func TestI9ARejectedSecretIsInNoOutputAndNotInTheState(t *testing.T) { //nolint:paralleltest // sops takes its key from the environment
	s := newMarkedSite(t)
	reports := []string{"config diff --cluster prod", "plan prod", "events", "status", "describe node-01 --cluster prod", "history prod", "cluster health prod"}
	apply := []string{"config", "apply", "--cluster", "prod", "--yes"}

	t.Log("Kubernetes rejects the Job of each source")
	job := func(image string) func(string) string {
		return func(source string) string {
			return fmt.Sprintf(`cluster: {inlineManifests: [{name: %s, contents: "apiVersion: batch/v1\nkind: Job\nmetadata: {name: %[1]s, namespace: default}\n`+
				`spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: %s, env: [{name: PASSWORD, value: SECRET}]}]}}}"}]}`, source, image)
		}
	}
	s.writeAll(job("first"))
	if s.show(apply...).says(t, exitDone); t.Failed() {
		t.FailNow()
	}
	s.writeAll(job("second"))
	rejected := s.show(apply...)
	for source := range configSources {
		rejected.says(t, exitFailed, "Job "+source+": the Kubernetes API returned: Invalid: spec.template: field is immutable", "`provision config apply --cluster prod` retries")
	}
	s.showAll(slices.Concat(reports, []string{strings.Join(apply, " "), "upgrade --cluster prod --kubernetes v1.36.4 --dry-run"})...)

	t.Log("Kubernetes rejects the bootstrap steps")
	for _, step := range []string{"encrypted", "printed"} {
		s.show("cluster", "bootstrap", "prod", "--step", step, "--yes").says(t, exitFailed, "metadata.labels: a valid label must")
	}

	t.Log("the kubelet rejects a flag")
	configSources["sops-data"](s, "machine: {kubelet: {extraArgs: {max-pods: 'SECRET'}}}")
	s.show(apply...).says(t, exitFailed, "invalid argument", "--max-pods")
	s.showAll(reports...)

	t.Log("Talos' validation and the BMC reject each source")
	s.put("bmc-password", "canary-9\n")
	s.show("bmc", "info", "--cluster", "prod", "--node", "node-01").says(t, exitFailed, "password")
	s.rejectByValidation()

	t.Log("a check prints its environment")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "upgrade: {checks: [{name: traced, program: [sh, -xc, 'test -z $SOME_TOKEN']}]}\ntalosconfig:")
	s.show("reboot", "--cluster", "prod", "--single-node", "--dry-run")

	t.Log("the daemon gets the same answers")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "upgrade:", "#upgrade:")
	s.writeAll(job("third"))
	s.daemon = startDaemon(t, s.Fleet)
	s.show(apply...).says(t, exitFailed, "field is immutable")
	s.showAll(reports...)
	s.search()
}

func (s *markedSite) rejectByValidation() {
	validate := func(what, reason string) {
		s.t.Helper()
		commands := cli.ListCommands()
		validate := slices.IndexFunc(commands, func(c cli.Command) bool { return c.Path == "inventory validate" })
		for _, format := range commands[validate].Formats {
			if r := s.show("inventory", "validate", "-o", format); r.status == exitDone || !strings.Contains(r.out, reason) {
				s.t.Errorf("%s as %s: status %d, want %q: %s%s", what, format, r.status, reason, r.out, r.err)
			}
		}
		s.showAll("config diff --cluster prod")
	}
	for source, write := range configSources {
		write(s, "machine: {nodeLabels: {a: 'SECRET !'}}")
		validate(source, "label value")
		if source != "sops-patch" && source != "whole-config" { // sops does not encrypt keys
			write(s, "machine:\n  SECRET: a")
			validate(source, "unknown keys: machine.")
		}
		write(s, harmlessPatch)
	}
	const generated = "secretsBundle: ../../bundle.yaml\nclusterEndpoint: https://api.example.test:6443\nversionContract: v1.13\nkubernetesVersion: v1.36.0\n#"
	s.encrypt("bundle.yaml", "{cluster: {id: canary-10, secret: canary-10}, secrets: {bootstraptoken: [canary-10]}, certs: {os: {crt: canary-10}}}")
	edit(s.t, s.Fleet, "nodes/prod/_defaults.yaml", "machineConfig:", generated+"machineConfig:")
	validate("the bundle", "bundle.yaml")
	edit(s.t, s.Fleet, "nodes/prod/_defaults.yaml", generated, "")
}

// search looks for the secrets in all that was shown, sent and stored.
func (s *markedSite) search() {
	t := s.t
	s.daemon.until("the webhook of the rejection", func() bool { return strings.Contains(s.hooks.String(), "field is immutable") })
	var backup bytes.Buffer
	if err := s.daemon.Backup(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	s.shown["the metrics"], s.shown["the backup"] = s.scrape(t).text, backup.String()
	s.daemon.stop()
	s.shown["the webhooks"] = s.hooks.String()
	state := filepath.Join(folderOf(s.Fleet), "state")
	maps.Copy(s.shown, textsOf(t, result{err: s.daemon.log.String()}, state))
	for where, proof := range map[string]string{
		"events -o json": "field is immutable", "history prod -o json": "field is immutable", "the backup": "field is immutable", filepath.Join(state, "state.db"): "--max-pods",
		"log": "field is immutable", "the metrics": "provision_", "upgrade --cluster prod --kubernetes v1.36.4 --dry-run -o table": "field is immutable",
		"reboot --cluster prod --single-node --dry-run": "$SOME_TOKEN",
	} {
		if !strings.Contains(s.shown[where], proof) {
			t.Errorf("%s lacks %q, so this test proves nothing: %.3000s", where, proof, s.shown[where])
		}
	}
	for where, text := range s.shown {
		if found := marked.FindString(text); found != "" {
			t.Errorf("%s has a secret: %q", where, found)
		}
	}
}

func TestI24ACloneWhoseBundleAllNodesRejectIsToldToPullAndNotToWipe(t *testing.T) {
	t.Parallel()
	newSite := func() upgradeSite {
		return newRenderedSite(t, fleet.Config{Clusters: oneAndOne}, "v1.35.0", "# none\n")
	}
	s, other := newSite(), newSite()
	put(t, s.Fleet, rotatedBundle, textOf(t, filepath.Join(folderOf(other.Fleet), rotatedBundle)))
	for _, command := range []string{"plan", "cluster health"} {
		r := s.provision(strings.Fields(command)...)
		said := r.out + r.err
		if r.status == exitDone || strings.Contains(said, "--reinstall") || strings.Contains(said, "fix its address") || !strings.Contains(said, "--from-cluster") || !strings.Contains(said, "node-[01-02]") {
			t.Errorf("%s: status %d\n%s", command, r.status, said)
		}
	}
}
