package reference

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

const rolloutsPage = `# Codes of refused and failed rollouts

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

The codes in the first column of both tables are a stable interface for scripts. [How rollouts work](rollout-rules.md) describes
the rules behind them.

## Reasons

A rollout plan reports a code for each problem. If it blocks the job, nothing starts. If it blocks a node, the other
nodes continue, and the exit status is 3. A [removal](../nodes.md#remove-a-node) has additional reasons, explained in its plan.

| reason | blocks | meaning | fix |
| --- | --- | --- | --- |
{{ range .Reasons }}| ` + "`{{ .Value }}`" + ` | {{ index $.Blocks .Value }} | {{ .Meaning }} | {{ .Remedy }} |
{{ end }}
## Verdicts

A verdict is the rollout's outcome for one node. Every verdict except the first stops the rollout.

| verdict | meaning | fix |
| --- | --- | --- |
{{ range .Verdicts }}| ` + "`{{ .Value }}`" + ` | {{ .Meaning }} | {{ or .Remedy "nothing" }} |
{{ end }}`

// rollouts returns the page about reasons and verdicts, from the sources below root.
func rollouts(root string) ([]byte, error) {
	reasons, errReasons := terms(filepath.Join(root, "provisioner/safety/finding/codes.go"), "Code", "")
	verdicts, errVerdicts := terms(filepath.Join(root, "provisioner/job/rollout/verdict.go"), "Verdict", "")
	if err := errors.Join(errReasons, errVerdicts); err != nil {
		return nil, err
	}
	scopes := map[finding.Scope]string{finding.ScopeRun: "the job", finding.ScopeNode: "the node", finding.ScopeNote: "nothing"}
	blocks := map[string]string{}
	for i, reason := range reasons {
		found := finding.Find(finding.Code(reason.Value), "", "")
		reasons[i].Remedy = oneLine(found.Hint)
		blocks[reason.Value] = scopes[found.Blocks]
	}
	for i, verdict := range verdicts {
		if failure, advises := errors.AsType[advice.Adviser](rollout.Failure(rollout.Verdict(verdict.Value), "")); advises {
			verdicts[i].Remedy = oneLine(failure.Advise(advice.Subject{}))
		}
		if verdicts[i].Remedy == "" && verdict.Value != string(rollout.VerdictUpgraded) {
			return nil, fmt.Errorf("the verdict %q has no remedy: add one to remedies in provisioner/job/rollout/verdict.go", verdict.Value)
		}
	}
	return fill("rollouts", rolloutsPage, struct {
		Reasons, Verdicts []term
		Blocks            map[string]string
	}{reasons, verdicts, blocks})
}
