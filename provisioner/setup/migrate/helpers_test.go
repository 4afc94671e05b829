package migrate_test

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/migrate"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

var bundle = sync.OnceValues(func() (*secrets.Bundle, error) { return secrets.NewBundle(secrets.NewClock(), config.TalosVersion1_13) })

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// site is a repository with the cluster k8s: the control planes cp1 and cp2, and the worker w1.
type site struct {
	t   *testing.T
	dir string
}

type files = map[string]string

const (
	defaults = "nodes/k8s/_defaults.yaml"
	folders  = "configPatches: ['../../c/all/', '../../c/{{ .labels.role }}/', '../../c/node/{{ .name }}/']\n"
)

// newSite takes the files by their paths. Those of the cluster's patches begin with c/.
func newSite(t *testing.T, contract string, more files) site {
	t.Helper()
	s := site{t, t.TempDir()}
	all := files{
		".git/HEAD": "", "secrets.yaml": string(must(yaml.Marshal(must(bundle())))), "c/all/README.md": "", defaults: folders,
		"nodes/_defaults.yaml": "secretsBundle: ../secrets.yaml\nclusterEndpoint: https://10.20.0.10:6443\nversionContract: " + contract + " # since 2024\n" +
			"talosVersion: v1.14.1\nkubernetesVersion: v1.34.1\ninstallDisk: /dev/sda\ndata: {zone: a, small: true, modules: [nbd, zfs], args: {v: '2'}}\n",
		"nodes/k8s/cp1.yaml": "serial: S1\nlabels: {role: controlplane}\n", "nodes/k8s/cp2.yaml": "serial: S2\nlabels: {role: controlplane}\n",
		"nodes/k8s/w1.yaml": "serial: S3\nlabels: {role: worker}\n",
	}
	maps.Copy(all, more)
	s.write(all)
	return s
}

func (s site) path(name string) string { return filepath.Join(s.dir, name) }

func (s site) write(all files) {
	s.t.Helper()
	for name, text := range all {
		if err := errors.Join(os.MkdirAll(filepath.Dir(s.path(name)), 0o700), os.WriteFile(s.path(name), []byte(text), 0o600)); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s site) files() files {
	all := files{}
	_ = fs.WalkDir(os.DirFS(s.dir), ".", func(path string, d fs.DirEntry, _ error) error {
		if !d.IsDir() {
			all[path] = string(must(os.ReadFile(s.path(path))))
		}
		return nil
	})
	return all
}

func (s site) nodes() []inventory.Node {
	s.t.Helper()
	tree, findings, err := inventory.Load(s.path("nodes"))
	if err != nil || findings.HasErrors() {
		s.t.Fatal(err, findings)
	}
	return tree.Nodes
}

// configs returns each node's config, after Talos' validation.
func (s site) configs() map[string][]byte {
	s.t.Helper()
	all := map[string][]byte{}
	for _, n := range s.nodes() {
		c, _, err := machineconfig.Source{Inventory: s.path("nodes")}.Render(n)
		if err != nil {
			s.t.Fatal(err)
		}

		_, err = must(configloader.NewFromBytes(c.Data())).ValidateAsClient(metal{})
		if err != nil && machineconfig.RefusesWith(n.TalosVersion, err) {
			s.t.Fatal(err)
		}

		all[n.ID()] = c.Data()
	}
	return all
}

type metal struct{}

func (metal) String() string        { return "metal" }
func (metal) RequiresInstall() bool { return true }
func (metal) InContainer() bool     { return false }

func differences(before, after []byte) (names []string) {
	for _, c := range canonical.Diff(must(canonical.Of(before, canonical.Hardware{})), must(canonical.Of(after, canonical.Hardware{}))) {
		if !c.Inherent {
			names = append(names, c.String())
		}
	}
	return names
}

func (s site) prepare() (*migrate.Plan, error) {
	return migrate.Prepare(s.t.Context(), migrate.Options{Cluster: "k8s", Inventory: s.path("nodes"), Nodes: s.nodes()})
}

// migrate migrates the cluster, and checks what must hold after each migration. Only the announced settings may change.
func (s site) migrate(announced ...string) *migrate.Plan {
	s.t.Helper()
	return s.migrateFrom(s.configs(), announced...)
}

func (s site) migrateFrom(before map[string][]byte, announced ...string) *migrate.Plan {
	s.t.Helper()
	s.t.Cleanup(s.logPatchesOnFailure)
	oldFiles, oldWarnings := s.files(), s.findingsByRule()
	plan, err := s.prepare()
	if err == nil {
		err = plan.Write(s.t.Context())
	}
	if err != nil {
		s.t.Fatal(err)
	}
	for id, after := range s.configs() {
		changed := slices.DeleteFunc(differences(before[id], after), func(name string) bool {
			return slices.ContainsFunc(announced, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		})
		if len(changed) > 0 || !strings.HasPrefix(id, "k8s/") && string(after) != string(before[id]) {
			s.t.Errorf("%s has changed: %q", id, changed)
		}
	}
	for _, n := range s.nodes() {
		if n.Cluster == "k8s" && n.VersionContract != machineconfig.ContractOf(n.TalosVersion) {
			s.t.Errorf("%s has the contract %s", n.Name, n.VersionContract)
		}
	}
	if again, err := s.prepare(); err != nil || len(again.Files) > 0 {
		s.t.Errorf("a second migration: %v, %+v", err, again)
	}
	for rule, found := range s.findingsByRule() {
		if len(found) > len(oldWarnings[rule]) {
			s.t.Errorf("the migration has added a warning: %v", found)
		}
	}
	s.checkWritten(oldFiles)
	return plan
}

func (s site) findingsByRule() map[inventory.Rule]inventory.Findings {
	byRule := map[inventory.Rule]inventory.Findings{}
	for _, f := range new(machineconfig.Reviewer).Check(machineconfig.Source{Inventory: s.path("nodes")}, s.nodes()) {
		byRule[f.Rule] = append(byRule[f.Rule], f)
	}
	return byRule
}

var contentLine = regexp.MustCompile(`(?m)^\s*[^#\s-]`)

func (s site) checkWritten(old files) {
	s.t.Helper()
	b := must(bundle())
	for name, text := range s.files() {
		if before, existed := old[name]; existed && before == text {
			continue
		}
		isBare := !contentLine.MatchString(text) && !machineconfig.GitIgnores(s.path(name)) // other hosts have copies, which must stay ignored
		if isBare || strings.HasPrefix(filepath.Base(name), "000") {
			s.t.Errorf("%s does not read well:\n%s", name, text)
		}
		if !strings.Contains(name, "-secrets") && (strings.Contains(text, b.Secrets.SecretboxEncryptionSecret) || strings.Contains(text, b.Cluster.Secret) || strings.Contains(text, "PRIVATE KEY")) {
			s.t.Errorf("%s has a secret of the bundle", name)
		}
	}
}

// refusal returns why the migration is refused.
func (s site) refusal() string {
	s.t.Helper()
	before := s.files()
	_, err := s.prepare()
	if diff := cmp.Diff(before, s.files()); !errors.Is(err, migrate.ErrRefused) || diff != "" {
		s.t.Fatalf("%v\n%s", err, diff)
	}
	return err.Error()
}

func keptOf(plan *migrate.Plan) (sections []string) {
	for _, k := range plan.Kept {
		sections = append(sections, k.Section)
	}
	return sections
}

func (s site) logPatchesOnFailure() {
	all := s.files()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if s.t.Failed() && strings.HasPrefix(name, "c/") {
			s.t.Logf("%s:\n%s", name, all[name])
		}
	}
}
