package install

import (
	"fmt"

	"github.com/talos-provision/provision/bmc"
)

// describeSystemName returns a clause for the plan about a machine that a person can only recognise by its
// name, such as one of a hypervisor's guests. For a server, it is "".
func describeSystemName(id bmc.Identity) string {
	if id.Name == "" || id.Model != "" || id.Facts.Serial != "" {
		return ""
	}
	return fmt.Sprintf("; its BMC calls it %q", id.Name)
}
