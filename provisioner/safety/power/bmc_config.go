package power

import (
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
)

// ConfigOf describes the BMC of a node as the inventory does, without the password.
func ConfigOf(n inventory.Node) bmc.Config {
	b := n.BMC
	c := bmc.Config{
		Address: b.Address, Username: b.Username, BasicAuth: b.BasicAuth, Insecure: b.Insecure, CAFile: b.CAFile, Fingerprint: b.Fingerprint,
		LegacyTLS: b.LegacyTLS, System: b.System, BootMode: b.BootMode, Boot: bmc.BootKind(b.Boot), IPMIPrivilege: b.IPMIPrivilege,
	}
	if n.Cluster != "" { // otherwise a flag has named the BMC
		c.PinCommand = advice.PinKeys(n.Cluster, n.Name).String()
	}
	switch {
	case b.PasswordEnv != "":
		c.PasswordSource = "the environment variable " + b.PasswordEnv
	case b.PasswordFile != "":
		c.PasswordSource = "the file " + b.PasswordFile
	case len(b.PasswordCommand) > 0:
		c.PasswordSource = "bmc.passwordCommand" // its arguments may be secret (I9)
	}
	if slow, err := time.ParseDuration(b.Timeout); err == nil { // the inventory has checked it
		c.Timeouts = c.Timeouts.Allowing(slow)
	}
	return c
}
