package reference

import (
	"errors"
	"path/filepath"
)

const rolloutsPage = `# Reasons and verdicts of rollouts

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

The words in the first column of both tables are the stable interface for scripts. [Upgrades](../upgrades.md) describes
how a rollout works.

## Reasons

The plan of a rollout has a code for each problem. If it blocks the run, nothing begins. If it blocks a node, the other
nodes go on, and the exit status is 3. A [removal](../howto/take-a-node-out.md) has further reasons, and its plan explains them.

| reason | blocks | it means | what to do |
| --- | --- | --- | --- |
{{ range .Reasons }}| ` + "`{{ .Value }}`" + ` | {{ index $.Scopes (index .Cells 0) }} | {{ .Meaning }} | {{ index .Cells 1 }} |
{{ end }}
## Verdicts

A verdict says how the turn of a node ended. Every verdict except the first stops the rollout.

| verdict | it means | what to do |
| --- | --- | --- |
{{ range .Verdicts }}| ` + "`{{ .Value }}`" + ` | {{ .Meaning }} | {{ with .Cells }}{{ index . 0 }}{{ else }}nothing{{ end }} |
{{ end }}`

// rollouts returns the page about reasons and verdicts, from the sources below root.
func rollouts(root string) ([]byte, error) {
	reasons, errReasons := terms(filepath.Join(root, "provisioner/upgrade/reason.go"), "Code", "reasons")
	verdicts, errVerdicts := terms(filepath.Join(root, "provisioner/upgrade/verdict.go"), "Verdict", "remedies", "upgraded")
	if err := errors.Join(errReasons, errVerdicts); err != nil {
		return nil, err
	}
	return fill("rollouts", rolloutsPage, struct {
		Reasons, Verdicts []term
		Scopes            map[string]string
	}{reasons, verdicts, map[string]string{"ScopeRun": "the run", "ScopeNode": "the node", "ScopeNote": "nothing"}})
}
