package startcmd

import (
	"fmt"
	"os/exec"
	"strings"

	"github.com/talos-provision/provision/provisioner/safety/outlet"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
)

// examineDrivers checks that the programs of the power drivers are installed. It runs none.
func examineDrivers(drivers outlet.Drivers) (found []doctor.Finding) {
	for _, d := range drivers {
		finding := doctor.Finding{Check: "power driver", Subject: d.Name, Result: doctor.OK, Message: "runs " + strings.Join(d.Programs(), ", ")}
		for _, program := range d.Programs() {
			if _, err := exec.LookPath(program); err != nil {
				finding.Result, finding.Message = doctor.Fail, fmt.Sprintf("the program %s is not installed", program)
				finding.Hint = "install it, or fix powerDrivers in provision.yaml"
			}
		}
		found = append(found, finding)
	}
	return found
}
