package outofband

import (
	"net/url"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Target is a BMC that the command line names.
type Target struct {
	// Node is the node of the BMC. It has no name if the BMC was given by --address.
	Node inventory.Node
	BMC  inventory.BMC
}

// AdHoc reports whether the BMC was given by --address.
func (t Target) AdHoc() bool { return t.Node.Name == "" }

// Name returns the name for messages.
func (t Target) Name() string {
	if t.AdHoc() {
		return t.BMC.Address
	}
	return t.Node.Name
}

// flag returns the flag that selects this BMC.
func (t Target) flag() string {
	if t.AdHoc() {
		return "--address " + t.BMC.Address
	}
	return "--node " + t.Node.Name
}

// fieldFlags replaces the fields of the inventory in an error by the flags for --address.
var fieldFlags = strings.NewReplacer(
	"bmc.insecure: true", "--insecure", "bmc.legacyTLS: true", "--legacy-tls", "bmc.boot: pxe", "a PXE boot",
	"bmc.insecure", "--insecure", "bmc.legacyTLS", "--legacy-tls", "bmc.caFile", "--ca-file",
	"bmc.fingerprint", "--fingerprint", "bmc.username", "--username", "bmc.system", "--system",
	"bmc.passwordEnv", "--password-env", "bmc.passwordFile", "--password-file", "bmc.passwordCommand", "--password-command",
	"bmc.bootMode", "--boot-mode", "bmc.address", "--address", "bmc.timeout", "--bmc-timeout",
	"bmc.ipmiPrivilege", "--ipmi-privilege", "set bmc.basicAuth: true (discover: --basic-auth)", "pass --basic-auth",
)

// errorText returns the text of an error. For a BMC at --address, it names flags in place of fields.
func (t Target) errorText(err error) string {
	if t.AdHoc() {
		return fieldFlags.Replace(err.Error())
	}
	return err.Error()
}

// Machine is a target with everything that a job has found out about it.
type Machine struct {
	Target
	Identity bmc.Identity
	Hold     *store.Hold // nil if no hold is known
	// HoldUnknown is why the holds could not be read, or nil.
	HoldUnknown error
	// Runs says which Talos was found on the machine before a change. It is empty if none was.
	Runs string
	// Unproven means that the job cuts an outlet that has not been shown to feed the machine.
	Unproven bool
	// Update describes the firmware update that the job would interrupt, or is "".
	Update string
	// Consoles and URL are set by the job Consoles. URL is that of the BMC.
	Consoles []bmc.Console
	URL      *url.URL
	Result   Result

	client *bmc.Client   // nil if there is no session
	outlet *power.Outlet // nil without a power driver
	// The other fields are for jobs with a change.
	session  *power.Session
	observed *observation.Machine
	consent  preflight.Consent
	permit   preflight.Permit
}

// node returns the node with the BMC that the command line means.
func (t Target) node() inventory.Node {
	n := t.Node
	n.BMC = t.BMC
	return n
}

// HeldText says who holds the machine, and why. There must be a hold.
func (m *Machine) HeldText() string { return m.Hold.Text(m.Node.Cluster, m.Node.Name) }

// The outcomes of a job for one machine.
const (
	Done    = "done"
	Failed  = "failed"
	Refused = "refused"
)

// Result is the result for one BMC in the output of -o json.
type Result struct {
	Cluster    string            `json:"cluster,omitempty"`
	Node       string            `json:"node,omitempty"`
	Address    string            `json:"address"`
	Outlet     string            `json:"outlet,omitempty"` // the power driver with its parameters, in place of an address
	Action     string            `json:"action"`
	Outcome    string            `json:"result"` // empty if the command was interrupted first
	PowerState bmc.PowerState    `json:"powerState,omitempty"`
	Boot       *bmc.BootOverride `json:"boot,omitempty"`
	Media      []bmc.Medium      `json:"media,omitempty"`
	// Warning says what a person still has to do after the command succeeded.
	Warning string `json:"warning,omitempty"`
	Error   string `json:"error,omitempty"`
}
