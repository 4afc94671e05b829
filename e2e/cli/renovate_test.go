package cli_test

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/userdocs"
	"github.com/talos-provision/provision/inventory"
)

// renovateManager is a regex manager. Renovate matches with RE2, whose syntax Go has.
type renovateManager struct {
	ManagerFilePatterns, MatchStrings []string
	DepNameTemplate                   string
}

func documentedRenovateManagers(t *testing.T) []renovateManager {
	t.Helper()
	snippets := userdocs.Snippets(t, repositoryRoot, "docs/reference/pipelines.md")
	var config struct{ CustomManagers []renovateManager }
	block := snippets[slices.IndexFunc(snippets, func(s userdocs.Snippet) bool { return s.Lang == "json" })]
	if err := json.Unmarshal([]byte(block.Text), &config); err != nil {
		t.Fatal(err)
	}
	return config.CustomManagers
}

// update replaces each match of currentValue in a repository, as Renovate does.
func (m renovateManager) update(t *testing.T, dir, version string) {
	t.Helper()
	files, line := regexp.MustCompile(strings.Trim(m.ManagerFilePatterns[0], "/")), regexp.MustCompile(m.MatchStrings[0])
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !files.MatchString(name) {
			return err
		}
		writeFile(t, filepath.Join(dir, name), line.ReplaceAllStringFunc(textOf(t, filepath.Join(dir, name)), func(match string) string {
			return strings.Replace(match, line.FindStringSubmatch(match)[line.SubexpIndex("currentValue")], version, 1)
		}))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheRenovateRuleUpdatesTheVersionsOfEveryNodeAndNothingElse(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(*testing.T) (config string){
		"cluster init": func(t *testing.T) string {
			s := newBootedSite(t)
			s.init(plainAnswers).says(t, exitDone)
			return s.path("provision.yaml")
		},
		"cluster adopt": func(t *testing.T) string {
			s := newAdoptSite(t, fleet.Config{})
			s.adopt().says(t, exitDone)
			return s.ConfigFile()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := write(t)
			load := func() []inventory.Node {
				tree, _, err := inventory.Load(filepath.Join(filepath.Dir(config), "nodes"))
				if err != nil || len(tree.Nodes) == 0 {
					t.Fatal(tree, err)
				}
				return tree.Nodes
			}
			old, patch := load(), regexp.MustCompile(`\.\d+$`)
			talos, kubernetes := patch.ReplaceAllString(old[0].TalosVersion, ".99"), patch.ReplaceAllString(old[0].KubernetesVersion, ".98")
			releases := map[string]string{"siderolabs/talos": talos, "ghcr.io/siderolabs/kubelet": kubernetes}
			for _, m := range documentedRenovateManagers(t) {
				m.update(t, filepath.Dir(config), strings.TrimPrefix(releases[m.DepNameTemplate], "v"))
			}
			for i, n := range load() {
				if kubernetes == "" || n.TalosVersion != talos || n.KubernetesVersion != kubernetes || n.VersionContract != old[i].VersionContract {
					t.Errorf("%s has Talos %s, Kubernetes %q and the contract %s, want %s, %q and %s", n.Name, n.TalosVersion, n.KubernetesVersion, n.VersionContract, talos, kubernetes, old[i].VersionContract)
				}
			}
			provision(t, "inventory", "validate", "--config", config).says(t, exitDone)
		})
	}
}
