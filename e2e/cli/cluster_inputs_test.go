package cli_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func (s bootedSite) node(i int) inventory.Node {
	s.t.Helper()
	tree, _, err := inventory.Load(s.path("nodes"))
	if err != nil {
		s.t.Fatal(err)
	}
	return tree.Nodes[i]
}

func (s bootedSite) config(i int) string {
	s.t.Helper()
	c, _, err := machineconfig.Source{Inventory: s.path("nodes")}.Render(s.node(i))
	if err != nil {
		s.t.Fatal(err)
	}
	return string(c.Data())
}

// filesWith returns the files of the site that contain a text.
func (s bootedSite) filesWith(text string) (names []string) {
	s.t.Helper()
	if err := fs.WalkDir(os.DirFS(s.dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && !strings.HasPrefix(name, "state") && strings.Contains(textOf(s.t, s.path(name)), text) {
			names = append(names, name)
		}
		return err
	}); err != nil {
		s.t.Fatal(err)
	}
	return names
}

// take removes a file, and returns its text.
func (s bootedSite) take(name string) string {
	s.t.Helper()
	text := textOf(s.t, s.path(name))
	if err := os.Remove(s.path(name)); err != nil {
		s.t.Fatal(err)
	}
	return text
}

// pipeOf returns a path like the one that a shell makes of <(command).
func pipeOf(t *testing.T, text string) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	go func() {
		_, _ = w.WriteString(text)
		_ = w.Close()
	}()
	return fmt.Sprint("/dev/fd/", r.Fd())
}

func TestANewClusterHasEachVersionOnceAndPatchesInLayers(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.take("configs/prod/secrets.yaml")
	r := s.init(plainAnswers + " --kubernetes-version 1.36.3 -o json")
	r.says(t, exitDone)
	var got struct {
		Files             []string
		KubernetesVersion string
	}
	if err := json.Unmarshal([]byte(r.out), &got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"all/common.yaml", "secrets.yaml", "talosconfig"}, got.Files); diff != "" || got.KubernetesVersion != "1.36.3" {
		t.Errorf("Kubernetes %s, and the files (-want +got):\n%s", got.KubernetesVersion, diff)
	}
	if diff := cmp.Diff([]string{"nodes/_defaults.yaml", "nodes/prod/_defaults.yaml"}, append(s.filesWith("1.14.1"), s.filesWith("1.36.3")...)); diff != "" {
		t.Errorf("the files with versions (-want +got):\n%s", diff)
	}
	for folder, keys := range map[string]string{"all": "a: all, b: all, c: all", "worker": "b: role, c: role", "node/n-1": "c: node"} {
		s.put("configs/prod/"+folder+"/sysctls.yaml", "machine: {sysctls: {"+keys+"}}\n")
	}
	for i, want := range []string{"a: all b: role c: node", "a: all b: all c: all"} {
		if !strings.Contains(strings.Join(strings.Fields(s.config(i)), " "), want) {
			t.Errorf("the config of node %d lacks %s", i+1, want)
		}
	}
	s.add(5)
	provision(t, "inventory", "validate", "--config", s.path("provision.yaml")).says(t, exitDone, "prod/n-5 has no role")
	s.init("--addresses 192.0.2.10-192.0.2.30").says(t, exitDone)
	if !strings.Contains(textOf(t, s.path("configs/prod/talosconfig")), s.node(4).IP) {
		t.Error("the talosconfig lacks the new node")
	}
}

func TestSubnetsAndContractCanBeCorrectedUntilTheClusterRuns(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	has := func(contract string) {
		t.Helper()
		for i := range 2 { // a worker and a control plane
			c := s.config(i)
			if s.node(i).VersionContract != contract || !strings.Contains(c, "172.20.0.0/16") || !strings.Contains(c, "172.30.0.0/16") || strings.Contains(c, "10.244.") {
				t.Errorf("node %d has other subnets, or the contract %s and not %s", i+1, s.node(i).VersionContract, contract)
			}
		}
	}
	s.init(plainAnswers+" --kubernetes-version 1.36.3 --pod-subnet 172.20.0.0/16").says(t, exitDone)
	s.init("--service-subnet 172.30.0.0/16").says(t, exitDone)
	has("v1.14")
	s.init("--talos-version v1.13.9").says(t, exitDone)
	has("v1.13")
	s.put("configs/prod/all/subnets.yaml", "# edited\n"+textOf(t, s.path("configs/prod/all/subnets.yaml")))
	s.changesNothing("--pod-subnet 172.21.0.0/16", exitRefused, "subnets.yaml")
	s.record(2, "run-1")
	s.put("nodes/prod/_defaults.yaml", strings.Replace(textOf(t, s.path("nodes/prod/_defaults.yaml")), "v1.13.9", "v1.14.1", 1))
	s.changesNothing("--pod-subnet 172.20.0.0/16", exitDone, "up to date")
	s.changesNothing("--control-planes n-[2-4] --endpoint https://k8s.example.com:6443", exitRefused, "endpoint")
	s.changesNothing("--kubernetes-version 1.37.0", exitRefused, "n-2 is installed")
	has("v1.13")
}

func TestClusterInitTakesItsKeysFromAPipeAndNoOthers(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	secrets := s.take("configs/prod/secrets.yaml")
	s.init(plainAnswers+" --secrets "+pipeOf(t, secrets)).says(t, exitDone)
	config := s.config(1)
	s.changesNothing("--secrets "+pipeOf(t, "# the same keys\n"+secrets), exitDone, "up to date")
	s.changesNothing("--secrets "+pipeOf(t, strings.Replace(secrets, "token: ", "token: x", 1)), exitRefused, "differs")
	s.take("configs/prod/secrets.yaml") // as in a new clone
	s.take("configs/prod/talosconfig")
	s.changesNothing("", exitRefused, "--secrets")
	s.init("--secrets "+pipeOf(t, secrets)).says(t, exitDone, "talosconfig")
	if s.config(1) != config {
		t.Error("the clone got another config from the same secrets")
	}
}

func TestClusterInitNeverWritesABundleOfSopsInPlainText(t *testing.T) {
	sops := needs.Sops(t)
	for inside, named := range map[bool]string{true: "../../keys/prod.yaml", false: "../../configs/prod/secrets.sops.yaml"} {
		s := newBootedSite(t)
		_, token, _ := strings.Cut(textOf(t, s.path("configs/prod/secrets.yaml")), "bootstraptoken: ")
		token, _, _ = strings.Cut(token, "\n")
		sops.Encrypt(t, s.path("configs/prod/secrets.yaml"))
		encrypted := s.take("configs/prod/secrets.yaml")
		file := pipeOf(t, encrypted)
		if inside {
			s.put("keys/prod.yaml", encrypted)
			file = s.path("keys/prod.yaml")
		}
		s.init(plainAnswers+" --secrets "+file).says(t, exitDone)
		s.changesNothing("", exitDone, "up to date")
		if got, plain := s.node(0).SecretsBundle, s.filesWith(token); got != named || len(plain) > 0 || !strings.Contains(s.config(0), token) {
			t.Errorf("the inventory names %s, want %s with its keys; files with plain keys: %v", got, named, plain)
		}
	}
}
