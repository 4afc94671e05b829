// Package configtest has the inventories, patches and assertions that the tests of machine configs share.
package configtest

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// Only returns the one finding of a site, which must be at a file of the folder c.
func (s Site) Only(t *testing.T, file string) inventory.Finding {
	t.Helper()
	found := slices.DeleteFunc(s.Check(t), func(f inventory.Finding) bool {
		return f.Severity != inventory.Error && f.Rule != inventory.RuleConfigPatch
	})
	if len(found) != 1 || found[0].File != "../c/"+file {
		t.Fatalf("want one finding in %s, got:\n%s", file, found)
	}
	return found[0]
}

// Follow does what the hint of a finding says.
func (s Site) Follow(t *testing.T, file string) (written string) {
	t.Helper()
	_, text, _ := strings.Cut(s.Only(t, file).Hint, "write this instead:\n\n")
	everywhere, own, _ := strings.Cut(text, patches.ControlPlanesOnly)
	Write(t, filepath.Join(s.Dir, "c", file), strings.TrimSuffix(everywhere, "---\n"))
	Write(t, filepath.Join(s.Dir, "c/controlplane/own.yaml"), own)
	return text
}

// WithDataFile is the part of a node's file that names the patches in the folder p, and a data file among them.
const WithDataFile = "configPatches: [../../p/]\ndataFiles: [../../p/private.data]\n"

// InKind returns a config document of a kind, without a separator before it.
func InKind(kind, rest string) string { return "apiVersion: v1alpha1\nkind: " + kind + "\n" + rest }

// Patched returns a generated config with a patch, and with more keys in the inventory.
func Patched(t *testing.T, contract, patch, keys string) machineconfig.Config {
	t.Helper()
	s := Generating(t, "v1.14.1", contract, map[string]string{"defaults": "configPatches: [../../p.yaml]\n" + keys, "p.yaml": patch})
	c, _, err := s.Source.Read(s.One(t))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Compare returns the drift between two configs, and ends the test if they cannot be compared.
func Compare(t *testing.T, running, wanted machineconfig.Config) compare.Drift {
	t.Helper()
	d, err := compare.Configs(running, wanted)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// KeysOf describes the keys that differ, on one line.
func KeysOf(d compare.Drift) string { return strings.Join(compare.Describe(d.Keys), "; ") }

// Generating returns a site with the control plane n1, whose config is generated. more are further files, and
// "defaults" among them is added to the cluster's _defaults.yaml.
func Generating(t testing.TB, talos, contract string, more map[string]string) Site {
	t.Helper()
	secrets, err := Bundle()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{
		"secrets.yaml": secrets, "nodes/k8s/n1.yaml": "labels: {role: controlplane}\n",
		"nodes/_defaults.yaml": fmt.Sprintf("secretsBundle: ../secrets.yaml\nclusterEndpoint: https://10.20.0.10:6443\nversionContract: %s\n"+
			"talosVersion: %s\nkubernetesVersion: v1.32.3\nschematicID: %s\ninstallDisk: /dev/sda\n", contract, talos, Vanilla),
	}
	for name, text := range more {
		files[strings.Replace(name, "defaults", "nodes/k8s/_defaults.yaml", 1)] = text
	}
	return NewSite(t, files)
}

// Sysctl returns a patch that sets one kernel parameter.
func Sysctl(name, value string) string {
	return fmt.Sprintf("machine: {sysctls: {%s: %q}}\n", name, value)
}

// Vanilla is the ID of the Image Factory's schematic without customizations.
const Vanilla = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"

// authority and stranger are certificates for tests that do not parse them.
const (
	Authority = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCkFBQUEKLS0tLS1FTkQgQ0VSVElGSUNBVEUtLS0tLQo="
	Stranger  = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCkJCQkIKLS0tLS1FTkQgQ0VSVElGSUNBVEUtLS0tLQo="
)

// Whole returns a config that Talos accepts if machine is the rest of its machine section.
func Whole(machine string) string {
	return "machine: {ca: {crt: " + Authority + "}, " + machine + "}\ncluster: {controlPlane: {endpoint: 'https://10.20.0.10:6443'}}\n"
}

// Site is a folder with an inventory in nodes/ and the files that its nodes name.
type Site struct {
	Dir    string
	Source machineconfig.Source
}

// NewSite writes files. Their paths are relative to the folder that contains nodes/.
func NewSite(t testing.TB, files map[string]string) Site {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		Write(t, filepath.Join(dir, filepath.FromSlash(name)), text)
	}
	return Site{dir, machineconfig.Source{Inventory: filepath.Join(dir, "nodes")}}
}

// Write creates a file and its folders, or ends the test.
func Write(t testing.TB, file, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Nodes loads the inventory, which may have warnings but no errors.
func (s Site) Nodes(t testing.TB) []inventory.Node {
	t.Helper()
	tree, findings, err := inventory.Load(s.Source.Inventory)
	if err != nil || findings.HasErrors() {
		t.Fatalf("inventory: %v\n%s", err, findings)
	}
	return tree.Nodes
}

// Check returns the findings about the configs of all nodes.
func (s Site) Check(t *testing.T) inventory.Findings {
	t.Helper()
	return new(machineconfig.Reviewer).Check(s.Source, s.Nodes(t))
}

// One returns the only node of the inventory.
func (s Site) One(t *testing.T) inventory.Node {
	t.Helper()
	nodes := s.Nodes(t)
	if len(nodes) != 1 {
		t.Fatalf("%d nodes", len(nodes))
	}
	return nodes[0]
}

// Render renders the only node. It must succeed.
func (s Site) Render(t *testing.T) machineconfig.Config {
	t.Helper()
	c, ok, err := s.Source.Render(s.One(t))
	if err != nil || !ok {
		t.Fatalf("render: ok %v, error %v", ok, err)
	}
	return c
}

// Refused returns the error of rendering the only node.
func (s Site) Refused(t *testing.T) string {
	t.Helper()
	c, ok, err := s.Source.Render(s.One(t))
	if err == nil || ok || c.Data() != nil {
		t.Fatalf("rendered: ok %v, error %v", ok, err)
	}
	return err.Error()
}

// Bundle returns the text of one secrets.yaml, because creating its keys takes seconds.
var Bundle = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "secrets")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	files, err := machineconfig.Cluster{Name: "c", Endpoint: "https://10.0.0.1:6443", TalosVersion: "v1.13.9"}.Generate()
	if err != nil {
		return "", err
	}
	if err := files.Write(dir); err != nil {
		return "", err
	}
	text, err := os.ReadFile(filepath.Join(dir, machineconfig.SecretsFile))
	return string(text), err
})

// Contains fails the test for each wanted string that text lacks.
func Contains(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("%q lacks %q", text, want)
		}
	}
}

// Having counts the findings of a rule and a severity whose message contains text.
func Having(findings inventory.Findings, rule inventory.Rule, severity inventory.Severity, text string) (count int) {
	for _, f := range findings {
		if f.Rule == rule && f.Severity == severity && strings.Contains(f.Message, text) {
			count++
		}
	}
	return count
}

// Branch returns a copy of a site with some other files.
func (s Site) Branch(t *testing.T, files map[string]string) Site {
	t.Helper()
	other := NewSite(t, nil)
	if err := os.CopyFS(other.Dir, os.DirFS(s.Dir)); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		Write(t, filepath.Join(other.Dir, name), text)
	}
	return other
}

// Answer returns all that the author of a branch learns about its node.
func (s Site) Answer(t *testing.T, branch Site) string {
	t.Helper()
	wanted, _, err := compare.Propose(s.Source, s.Nodes(t), branch.Dir, branch.Source.Inventory).Read(branch.One(t))
	if err != nil {
		return err.Error()
	}
	return strings.Join(compare.Describe(Compare(t, s.Read(t), wanted).SchemaKeys()), "; ")
}

// Loaded returns the valid configs of a control plane and a worker, as Talos reads them.
func (s Site) Loaded(t *testing.T) (providers []config.Provider) {
	t.Helper()
	for _, n := range s.Nodes(t)[:2] {
		c, _, err := s.Source.Render(n)
		if err != nil {
			t.Fatal(err)
		}
		provider, err := configloader.NewFromBytes(c.Data())
		if err != nil {
			t.Fatal(err)
		}
		providers = append(providers, provider)
	}
	return providers
}

// Small is the smallest config that Talos accepts.
var Small = Whole("type: worker, token: hunter2, install: {disk: /dev/sda}")

// Doc returns a config document of a kind with a separator before it, so that it can follow another.
func Doc(kind, body string) string {
	return "---\napiVersion: v1alpha1\nkind: " + kind + "\n" + body + "\n"
}

// WithPatches returns a site with the folder of patches p/, in which git ignores private*.
func WithPatches(t *testing.T, contract string, files map[string]string) Site {
	t.Helper()
	all := map[string]string{"defaults": "configPatches: [../../p/]\n", "p/.gitignore": "private*\n", ".git/HEAD": ""}
	maps.Copy(all, files)
	return Generating(t, "v1.14.1", contract, all)
}

func (s Site) Read(t *testing.T) machineconfig.Config {
	t.Helper()
	c, _, err := s.Source.Read(s.One(t))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// FileWith returns an entry of machine.files that creates a file.
func FileWith(path, content string) string {
	return fmt.Sprintf("{path: %s, op: create, permissions: 420, content: %q}", path, content)
}

// SiteFrom returns a site whose patches reach the program in one of the ways that keep them secret.
func SiteFrom(t *testing.T, way string, keys needs.Keys, patches map[string]string) Site {
	t.Helper()
	outside, files := t.TempDir(), map[string]string{}
	var references []string
	for name, text := range patches {
		Write(t, filepath.Join(outside, name), text)
		switch way {
		case "ignored":
			files["p/private-"+name] = text
		case "ignored folder":
			files["p/"+name], files[".gitignore"], files["p/.gitignore"] = text, "/p/\n", "!*.yaml\n"
		case "included folder":
			files["p/"+name], files[".gitignore"] = text, "/p/*.yaml\n!p/\n"
		case "excluded":
			files["p/"+name], files[".git/info/exclude"] = text, "/p/*.yaml\n"
		case "filtered":
			files["p/"+name], files[".gitattributes"] = text, "* text\np/** filter=git-crypt diff=git-crypt\n"
		case "sops":
			keys.Encrypt(t, filepath.Join(outside, name))
			encrypted, _ := os.ReadFile(filepath.Join(outside, name))
			files["p/"+name] = string(encrypted)
		case "command":
			references = append(references, "exec:cat "+filepath.Join(outside, name))
		case "absolute":
			references = append(references, filepath.Join(outside, name))
		}
	}
	if references != nil {
		files["defaults"] = "configPatches: ['" + strings.Join(references, "', '") + "']\n"
	}
	s := WithPatches(t, "v1.13", files)
	for name := range patches {
		if way == "link" && os.Symlink(filepath.Join(outside, name), filepath.Join(s.Dir, "p", name)) != nil {
			t.Fatal("no link was made")
		}
	}
	return s
}
