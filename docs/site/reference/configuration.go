package reference

import (
	"bytes"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"text/template"

	"github.com/talos-provision/provision/cmd/provision/settings"
)

const configurationPage = `# provision.yaml reference

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

[provision.yaml](../reference/deployment.md#provisionyaml) describes the file's location, precedence and value formats.
{{ range . }}
## {{ .Title }}

For usage, see [{{ .Page }}](../{{ .Page }}).

| key | default | meaning |
| --- | --- | --- |
{{ range .Keys }}| ` + "`{{ .Name }}` | {{ with .Default }}`{{ . }}` {{ else }}- {{ end }}" + `| {{ .Meaning }} |
{{ end }}{{ end }}`

// section is a heading of the page, with its keys and the page of the manual that explains them.
type section struct {
	Title, Page string
	Keys        []key
}

// sections says under which heading a key stands. The longest prefix that fits decides.
var sections = []struct {
	title, page string
	prefixes    []string
}{
	{"Inventory and state", "operations.md", []string{"inventory", "state", "etcd", "local", "site"}},
	{"Network and DHCP", "network.md", []string{"network", "dhcp"}},
	{"TFTP and HTTP", "network.md", []string{"tftp", "http"}},
	{"Boot files", "reference/boot.md", []string{"ipxeDir", "assets"}},
	{"Power limits and timeouts", "troubleshooting.md", []string{"power", "budgets"}},
	{"Power drivers", "without-a-bmc.md", []string{"powerDrivers"}},
	{"Machine config delivery", "reference/installation.md", []string{"talos"}},
	{"Rollouts", "upgrades.md", []string{"upgrade"}},
	{"Windows, checks and hooks", "upgrades.md", []string{"upgrade.windows", "upgrade.checks", "upgrade.hooks"}},
	{"etcd backups", "backups.md", []string{"backup"}},
	{"Daemon", "operations.md", []string{"serve"}},
	{"Git sync", "operations.md", []string{"serve.git"}},
	{"Admin API and its clients", "operations.md", []string{"admin", "client"}},
	{"Webhooks", "reference/webhooks.md", []string{"webhooks"}},
}

// sectionOf returns the index of a key's section, or -1.
func sectionOf(name string) int {
	found, longest := -1, 0
	for i, s := range sections {
		for _, prefix := range s.prefixes {
			if strings.HasPrefix(name, prefix) && len(prefix) > longest {
				found, longest = i, len(prefix)
			}
		}
	}
	return found
}

// Configuration returns the page about the keys of provision.yaml, from the sources below root.
func Configuration(root string) ([]byte, error) {
	keys, err := keysOf(root, "", reflect.ValueOf(settings.Default()))
	if err != nil {
		return nil, err
	}
	first, err := textConstant(filepath.Join(root, "cmd/provision/cli/startcmd/setup.go"), "configTemplate")
	if err != nil {
		return nil, err
	}
	written := keysIn(first)
	page := make([]section, 0, len(sections)+1)
	page = append(page, section{Title: "Keys written by init", Page: "first-rack.md"})
	for _, s := range sections {
		page = append(page, section{Title: s.title, Page: s.page})
	}
	for _, k := range keys {
		at := sectionOf(k.Name)
		if at < 0 {
			return nil, fmt.Errorf("the key %s has no heading: add it to sections in docs/site/reference/configuration.go", k.Name)
		}
		page[at+1].Keys = append(page[at+1].Keys, k)
		if slices.Contains(written, strings.ReplaceAll(k.Name, "[]", "")) {
			page[0].Keys = append(page[0].Keys, k)
		}
	}
	var b bytes.Buffer
	if err := template.Must(template.New("configuration").Parse(configurationPage)).Execute(&b, page); err != nil {
		return nil, fmt.Errorf("write the page about provision.yaml: %w", err)
	}
	return b.Bytes(), nil
}
