package reference

import (
	"fmt"
	"strings"

	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

const movesPage = `# State transitions

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

These are the only allowed transitions between [installation states](events.md#installation-states).

`

// Moves returns the page about the state machine of an installation.
func Moves(string) ([]byte, error) {
	return fmt.Appendf(nil, "%s%s\n```mermaid\n%s```\n", movesPage, movesTable(), movesDiagram()), nil
}

// movesDiagram returns the state machine as a Mermaid state diagram.
func movesDiagram() string {
	var b strings.Builder
	b.WriteString("stateDiagram-v2\n    [*] --> Pending\n")
	labels := map[[2]lifecycle.State][]string{}
	var order [][2]lifecycle.State
	for _, m := range install.Moves() {
		arrow := [2]lifecycle.State{m.From, m.To}
		if labels[arrow] == nil {
			order = append(order, arrow)
		}
		labels[arrow] = append(labels[arrow], m.When)
	}
	for _, arrow := range order {
		fmt.Fprintf(&b, "    %s --> %s: %s\n", arrow[0], arrow[1], strings.Join(labels[arrow], "; or "))
	}
	b.WriteString("    note right of Pending: every state can end in Failed (why, and what to do) or Held (not safe to touch)\n")
	for _, end := range []lifecycle.State{lifecycle.Maintenance, lifecycle.Configured, lifecycle.Installed, lifecycle.Ready} {
		fmt.Fprintf(&b, "    %s --> [*]: the job's goal\n", end)
	}
	return b.String()
}

// movesTable returns the state machine as a Markdown table.
func movesTable() string {
	var b strings.Builder
	b.WriteString("| state | condition | action | next |\n| --- | --- | --- | --- |\n")
	for _, m := range install.Moves() {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", m.From, m.When, m.Does, m.To)
	}
	return b.String()
}
