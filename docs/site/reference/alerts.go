package reference

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"gopkg.in/yaml.v3"
)

const alertsPage = `# Alerts

<!-- Made from docs/examples/monitoring/alerts.yaml: UPDATE=1 go test ./docs/site/reference -->

These rules are defined in [alerts.yaml](../examples/monitoring/alerts.yaml). Each alert links to its section here.
{{ range .Groups }}{{ range .Rules }}
## {{ .Alert }}

{{ .Annotations.Description }}

Severity: ` + "`{{ .Labels.Severity }}`" + `. Fires {{ if eq .For "0m" }}as soon as this expression is true{{ else }}when this expression has been true for {{ .For }}{{ end }}:

` + "```promql\n{{ .Expr }}\n```" + `
{{ end }}{{ end }}`

// alerts returns the page about alerts, from the rules below root.
func alerts(root string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(root, "docs/examples/monitoring/alerts.yaml")) //nolint:gosec // a file of the repository
	if err != nil {
		return nil, fmt.Errorf("read the alert rules: %w", err)
	}
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr, For string
				Labels           struct{ Severity string }
				Annotations      struct{ Description string }
			}
		}
	}
	if err := yaml.Unmarshal([]byte(strings.ReplaceAll(string(text), "{{ $labels.cluster }}", "NAME")), &file); err != nil {
		return nil, fmt.Errorf("read the alert rules: %w", err)
	}
	return fill("alerts", alertsPage, file)
}
