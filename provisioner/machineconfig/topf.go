package machineconfig

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// The templates and folders of topf work as they are (postfinance/topf, docs/templates.md and docs/secrets.md).

// topfControlPlane is its name for the role controlplane.
const topfControlPlane = "control-plane"

// addTopfValues adds the names that are not Go names of the inventory already. topf does not merge the data of the
// cluster with that of a node, and a template may use the same key of both.
func addTopfValues(values map[string]any, n inventory.Node, d nodeData) {
	node := map[string]any{"Host": n.Name, "Data": d.merged(func(s dataSource) bool { return s.own })}
	for name, value := range map[string]string{"IP": n.IP, "Role": strings.Replace(n.MachineType(), "controlplane", topfControlPlane, 1)} {
		if value != "" {
			node[name] = value
		}
	}
	values["Node"], values["ClusterName"], values["Data"] = node, n.Cluster, d.merged(func(s dataSource) bool { return !s.own })
}

var topfValue = regexp.MustCompile(`\{\{[^}]*[-{\s($]\.(Node|[Dd]ata|ClusterName|ClusterEndpoint|KubernetesVersion|TalosVersion|SchematicID)\b`)

// topfSecretMark is the comment beside a secret field. It makes all values of its patch secret.
var topfSecretMark = regexp.MustCompile(`#\s*topf:redact\b`)

// isTemplate reports whether the text at a location is filled in. A .tpl file that the inventory names by itself used to be
// read as it is, and may carry the template of another program. So it must use a value of topf.
func (l Location) isTemplate(text []byte) bool {
	extension := filepath.Ext(l.Path)
	return l.Command == nil && (extension == ".tmpl" || extension == ".tpl" && (l.listed || topfValue.Match(text)))
}

// roleFolder returns a path that ends in the folder controlplane or in a file of it. If there is only topf's folder, it
// returns the path in that one.
func roleFolder(path string) string {
	for _, folder := range []string{path, filepath.Dir(path)} {
		if filepath.Base(folder) != "controlplane" {
			continue
		}
		other := filepath.Join(filepath.Dir(folder), topfControlPlane)
		_, errOurs := os.Lstat(folder)
		if _, err := os.Lstat(other); err == nil && errOurs != nil {
			return other + path[len(folder):]
		}
	}
	return path
}
