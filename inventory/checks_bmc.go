package inventory

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"regexp"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/bmcaddr"
)

var envPattern = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// checkPasswordEnv does not repeat the value, because it may be the password itself (I9).
func checkPasswordEnv(v string) *problem {
	if envPattern.MatchString(v) {
		return nil
	}
	p := wrong(RuleInvalid, "specify the variable's name, like BMC_PASSWORD, and put the password in the environment",
		"is not the name of an environment variable")
	p.secret = true
	return p
}

func checkFingerprint(v string) *problem {
	if _, err := decodeFingerprint(v); err != nil {
		return wrong(RuleInvalid, "use the SHA-256 of the certificate's public key, 64 hex digits or 44 characters of base64",
			"%q is not a fingerprint", v)
	}
	return nil
}

// decodeFingerprint reads a SHA-256 in hex, with or without colons, or in base64, with or without
// padding. A prefix such as "sha256/" is allowed.
func decodeFingerprint(v string) ([sha256.Size]byte, error) {
	sum, ok := bmcaddr.ParseFingerprint(v)
	if !ok {
		return [sha256.Size]byte{}, fmt.Errorf("%q is not a SHA-256: write 64 hex digits or 44 characters of base64", wording.Excerpt(v))
	}
	return sum, nil
}

// checkBMCAddress does not repeat a refused address, because it may contain a password (I9).
func checkBMCAddress(v string) *problem {
	address, err := bmcaddr.ParseStrict(v)
	var p *problem
	switch {
	case errors.Is(err, bmcaddr.ErrCredentials):
		p = wrong(RuleClearPassword, "specify bmc.username, and "+waysToPassword, "%v", err)
	case err != nil:
		p = wrong(RuleInvalid, bmcaddr.Remedy(err), "%v", err)
	case address.System != "":
		p = wrong(RuleInvalid, "remove the path, and set bmc.system to its last part", "names a system")
	default:
		return nil
	}
	p.secret = true
	return p
}

// checkPasswordCommand refuses a command that only prints a password in its arguments.
func checkPasswordCommand(argv []string) *problem {
	switch {
	case len(argv) == 0 || argv[0] == "":
		return wrong(RuleInvalid, "write a program and its arguments, like [pass, show, bmc/rack-1]", "is empty")
	case len(argv) > 1 && (path.Base(argv[0]) == "echo" || path.Base(argv[0]) == "printf"):
		p := wrong(RuleClearPassword, "remove it and change the password; then specify "+waysToPassword, "prints a password that is written here")
		p.secret = true
		return p
	}
	return nil
}
