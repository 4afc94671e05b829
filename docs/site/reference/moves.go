package reference

import (
	"fmt"

	"github.com/talos-provision/provision/provisioner"
)

const movesPage = `# Moves between states

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

An installation takes a node from [state](events.md#states-of-an-installation) to state by these moves only.

`

// Moves returns the page about the state machine of an installation.
func Moves(string) ([]byte, error) {
	return fmt.Appendf(nil, "%s%s\n```mermaid\n%s```\n", movesPage, provisioner.MovesTable(), provisioner.Diagram()), nil
}
