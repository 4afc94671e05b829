package reference

import (
	"fmt"

	"github.com/talos-provision/provision/provisioner/job/install"
)

const movesPage = `# State transitions

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

These are the only allowed transitions between [installation states](events.md#installation-states).

`

// Moves returns the page about the state machine of an installation.
func Moves(string) ([]byte, error) {
	return fmt.Appendf(nil, "%s%s\n```mermaid\n%s```\n", movesPage, install.MovesTable(), install.Diagram()), nil
}
