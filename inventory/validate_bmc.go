package inventory

import (
	"strings"

	"github.com/talos-provision/provision/inventory/bmcaddr"
)

// passwordFields are the fields for a BMC's password.
var passwordFields = []string{"bmc.passwordEnv", "bmc.passwordFile", "bmc.passwordCommand"}

// passwordWays returns those that the node has.
func (n Node) passwordWays() []string {
	var ways []string
	for i, given := range []bool{n.BMC.PasswordEnv != "", n.BMC.PasswordFile != "", len(n.BMC.PasswordCommand) > 0} {
		if given {
			ways = append(ways, passwordFields[i])
		}
	}
	return ways
}

// passwordOnce allows only one of them. It is not possible to guess which one is meant, and a wrong
// password locks the account.
func passwordOnce(n Node) Findings {
	ways := n.passwordWays()
	if len(ways) < 2 {
		return nil
	}
	key := strings.TrimPrefix(ways[0], "bmc.")
	return n.report(RuleTwoPasswords, ways[1], "unset one, for example with \""+key+": null\"",
		"%s has both %s (%s) and %s", n.Name, ways[0], n.Origin(ways[0]), ways[1])
}

func bmcComplete(n Node) Findings {
	if n.BMC.Address == "" || len(n.passwordWays()) > 0 {
		return nil
	}
	return n.report(RuleNoPassword, "bmc.address", "specify "+waysToPassword, "%s has a BMC, but no source for its password", n.Name)
}

// bmcAddressed finds an address that was probably forgotten. Without it, a run waits for a person.
func bmcAddressed(n Node) Findings {
	if !n.Install || n.BMC.Address != "" || n.Power.Driver != "" || n.BMC.Username == "" && len(n.passwordWays()) == 0 {
		return nil
	}
	return n.reportNode(RuleNoBMCAddress, "install", "add bmc.address; if the machine has no BMC, set \"bmc: null\"",
		"%s has BMC credentials but no bmc.address, so it must be powered on manually", n.Name)
}

// fitsIPMI refuses what IPMI cannot do.
func fitsIPMI(n Node) Findings {
	const longestUser = 16 // bytes
	const orRedfish = ", or write bmc.address as https://host if the BMC has Redfish"
	if address, err := bmcaddr.Parse(n.BMC.Address); err != nil || address.Scheme != bmcaddr.IPMI {
		return nil
	}
	var found Findings
	switch {
	case n.BMC.Boot != "" && !strings.EqualFold(n.BMC.Boot, "pxe"):
		found = n.report(RuleInvalid, "bmc.boot", "use pxe"+orRedfish, "%s is set to boot by %s, which IPMI does not support", n.Name, n.BMC.Boot)
	case n.SecureBoot:
		found = n.report(RuleInvalid, "secureBoot", "disable it"+orRedfish, "%s needs an HTTP boot or virtual media for Secure Boot, which IPMI does not support", n.Name)
	}
	if len(n.BMC.Username) > longestUser {
		found = append(found, n.report(RuleInvalid, "bmc.username", "use a shorter one"+orRedfish, "the BMC username of %s has more than the %d bytes that IPMI allows", n.Name, longestUser)...)
	}
	if n.BMC.System != "" {
		found = append(found, n.report(RuleInvalid, "bmc.system", "remove it"+orRedfish, "%s specifies a system, but an IPMI address has only one machine", n.Name)...)
	}
	return found
}
