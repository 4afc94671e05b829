package cli

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// foreignKeys are top-level keys of YAML for other programs. Such a snippet must only be valid YAML.
var foreignKeys = []string{
	"apiVersion", "cluster", "customization", "global", "groups", "jobs", "machine", "modules", "receivers", "repository", "route", "scrape_configs", "services", "steps",
}

// missingFile matches an error that inventory snippets may cause, because the files or power drivers that they name do
// not exist here.
var missingFile = regexp.MustCompile(`no such file or directory|is not a known driver`)

// The program loads snippets of provision.yaml and of the inventory. Other YAML, JSON and unit
// files must at least be valid.
func TestEverySnippetOfTheDocumentationLoads(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	count := map[string]int{}
	keys := topKeys(t)
	for _, page := range userdocs.Pages(t, repositoryRoot) {
		for _, s := range userdocs.Snippets(t, repositoryRoot, page) {
			var kind string
			var err error
			switch {
			case s.Inline:
				continue
			case s.Lang == "yaml" || s.Lang == "yml":
				kind, err = loadYAML(t, s, keys)
			case s.Lang == "json" || s.Lang == "" && strings.HasPrefix(s.Text, "{\""):
				kind, err = "JSON", loadDocuments(json.NewDecoder(strings.NewReader(s.Text)))
			case s.Lang == "ini":
				kind, err = "unit file", loadINI(s.Text)
			default:
				continue
			}
			count[kind]++
			if err != nil {
				t.Errorf("%s:%d: this %s does not load: %v", s.Page, s.Line, kind, err)
			}
		}
	}
	t.Logf("loaded: %v", count)
	if count["configuration"] < 5 || count["inventory"] < 5 {
		t.Errorf("only these were found: %v", count)
	}
}

// An unknown key must cause an error in both kinds. Otherwise loading a snippet would prove
// nothing.
func TestASnippetWithAnUnknownKeyDoesNotLoad(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	for _, text := range []string{"dhcp: {mode: server, modus: x}\n", "serial: S1\nbmc: {host: 10.0.0.1}\n"} {
		kind, err := loadYAML(t, userdocs.Snippet{Text: text, Lang: "yaml"}, topKeys(t))
		if err == nil || !strings.Contains(err.Error(), "modus") && !strings.Contains(err.Error(), "host") {
			t.Errorf("this %s loads, or fails for another reason (%v): %s", kind, err, text)
		}
	}
}

// topKeys returns the keys of provision.yaml ("configuration") and of an inventory file
// ("inventory").
func topKeys(t *testing.T) map[string]map[string]bool {
	t.Helper()
	keys := map[string]map[string]bool{"configuration": {}, "inventory": {}}
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-zA-Z]+)[^`]*` \\|").FindAllStringSubmatch(userdocs.Text(t, repositoryRoot, "docs/reference/configuration.md"), -1) {
		keys["configuration"][row[1]] = true
	}
	var schema struct {
		Properties map[string]any `json:"properties"`
	}
	if err := json.Unmarshal([]byte(userdocs.Text(t, repositoryRoot, "docs/inventory.schema.json")), &schema); err != nil {
		t.Fatal(err)
	}
	for key := range schema.Properties {
		keys["inventory"][key] = true
	}
	return keys
}

// loadYAML loads a snippet with the program if it is for the program. Several documents with one
// line each are alternatives.
func loadYAML(t *testing.T, s userdocs.Snippet, keys map[string]map[string]bool) (kind string, err error) {
	t.Helper()
	var top map[string]any
	err = yaml.Unmarshal([]byte(s.Text), &top)
	if err != nil && strings.Contains(err.Error(), "already defined") {
		for line := range strings.Lines(s.Text) {
			one := s
			one.Text = line
			var alone error
			kind, alone = loadYAML(t, one, keys)
			err = nil
			if alone != nil {
				return kind, alone
			}
		}
		return kind, err
	}
	if err != nil {
		return "YAML", loadDocuments(yaml.NewDecoder(strings.NewReader(s.Text)))
	}
	names := slices.Sorted(maps.Keys(top))
	all := func(kind string) bool {
		return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return !keys[kind][name] })
	}
	switch {
	case slices.ContainsFunc(names, func(name string) bool { return slices.Contains(foreignKeys, name) }), len(names) == 0:
		return "YAML", nil
	case all("configuration"):
		return "configuration", validateSnippet(t, withDefault(s.Text, "network:", "network: {interface: eth1}\n"), "")
	case all("inventory"):
		return "inventory", validateSnippet(t, "", s.Text)
	}
	return "YAML", errors.New("its keys are neither those of provision.yaml nor those of the inventory, nor of another known program: " + strings.Join(names, ", "))
}

// loadDocuments reads all documents of a YAML or JSON stream.
func loadDocuments(decoder interface{ Decode(into any) error }) error {
	for {
		if err := decoder.Decode(new(any)); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// withDefault adds the values that a snippet leaves out and the program needs.
func withDefault(text, key, rest string) string {
	if strings.Contains(text, key) {
		return text
	}
	return text + rest
}

// gatewayFor returns a gateway that a node's snippet can inherit: one in the subnet of its address.
func gatewayFor(node string) string {
	if ip := regexp.MustCompile(`(?m)^ip: (\d+\.\d+\.\d+\.)`).FindStringSubmatch(node); ip != nil {
		return ip[1] + "1"
	}
	return "10.20.0.1"
}

// validateSnippet loads a configuration or an inventory file with the program.
func validateSnippet(t *testing.T, configuration, node string) error {
	t.Helper()
	dir := t.TempDir()
	files := map[string]string{
		"provision.yaml":            configuration,
		"nodes/_defaults.yaml":      "talosVersion: v1.13.9\nkernelArgs: talos.platform=metal slab_nomerge pti=on\nnetmask: 255.255.255.0\ngateway: " + gatewayFor(node) + "\n",
		"nodes/k8s-prod/node1.yaml": node,
	}
	if !strings.Contains(node, "schematic:") {
		files["nodes/_defaults.yaml"] += "schematicID: 376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba\n"
	}
	if err := os.MkdirAll(filepath.Join(dir, "nodes/k8s-prod"), 0o750); err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	args := []string{"inventory", "validate", "--config", filepath.Join(dir, "provision.yaml"), "--inventory", filepath.Join(dir, "nodes")}
	if strings.Contains(node, "bootstrap:") { // neither the programs of its steps nor their charts are here
		args = append(args, "--no-exec")
	}
	r := provision(t, args...)
	if r.status == session.ExitDone {
		return nil
	}
	out := r.out + r.err
	for line := range strings.Lines(out) {
		if (strings.Contains(line, " error: ") || strings.HasPrefix(line, "provision: ")) && !missingFile.MatchString(line) {
			return errors.New(out)
		}
	}
	return nil
}

// loadINI reads sections and assignments, as in systemd units.
func loadINI(text string) error {
	section := ""
	for scanner := bufio.NewScanner(bytes.NewBufferString(text)); scanner.Scan(); {
		line := strings.TrimSpace(scanner.Text())
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
		case line[0] == '[' && line[len(line)-1] == ']':
			section = line
		case section == "" || !strings.Contains(line, "="):
			return errors.New("neither a section nor an assignment within one: " + line)
		}
	}
	return nil
}
