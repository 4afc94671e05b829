package inventory

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"strings"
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

// fingerprintPrefixes may precede a fingerprint. curl, OpenSSH and browsers use different ones.
var fingerprintPrefixes = []string{"sha256//", "sha256/", "sha256:", "sha256="}

func checkFingerprint(v string) *problem {
	if _, err := DecodeFingerprint(v); err != nil {
		return wrong(RuleInvalid, "use the SHA-256 of the certificate's public key, 64 hex digits or 44 characters of base64",
			"%q is not a fingerprint", v)
	}
	return nil
}

// DecodeFingerprint reads a SHA-256 in hex, with or without colons, or in base64, with or without
// padding. A prefix such as "sha256/" is allowed.
func DecodeFingerprint(v string) ([sha256.Size]byte, error) {
	digits := strings.TrimSpace(v)
	for _, prefix := range fingerprintPrefixes {
		if len(digits) > len(prefix) && strings.EqualFold(digits[:len(prefix)], prefix) {
			digits = digits[len(prefix):]
			break
		}
	}
	sum, err := hex.DecodeString(strings.ReplaceAll(digits, ":", ""))
	if err != nil || len(sum) != sha256.Size {
		sum, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(digits, "="))
	}
	if err != nil || len(sum) != sha256.Size {
		return [sha256.Size]byte{}, fmt.Errorf("%q is not a SHA-256: write 64 hex digits or 44 characters of base64", clip(v))
	}
	return [sha256.Size]byte(sum), nil
}

// checkBMCAddress does not repeat a refused address, because it may contain a password (I9).
func checkBMCAddress(v string) *problem {
	const form = "use a value like 10.0.0.11, bmc-01.example.com:443 or https://10.0.0.11"
	address, err := parseBMCAddress(v)
	switch {
	case err != nil:
		p := wrong(RuleInvalid, form, "is not an address")
		p.secret = true // a password could be anywhere in it
		return p
	case address.User != nil:
		p := wrong(RuleClearPassword, "specify bmc.username, and "+waysToPassword, "contains credentials, which are not allowed there")
		p.secret = true
		return p
	case address.Scheme != "https" && address.Scheme != "ipmi":
		return wrong(RuleInvalid, form, "does not use HTTPS, so the password would be sent unencrypted")
	case address.Path != "" && address.Path != "/" || address.RawQuery != "" || address.Fragment != "":
		return wrong(RuleInvalid, form, "has a path after the host")
	}
	return nil
}

// parseBMCAddress accepts "host", "host:port", an IPv6 address, or a URL.
func parseBMCAddress(v string) (*url.URL, error) {
	if addr, err := netip.ParseAddr(v); err == nil && addr.Is6() {
		v = "[" + v + "]"
	}
	if !strings.Contains(v, "://") {
		v = "https://" + v
	}
	u, err := url.Parse(v)
	if err != nil {
		return nil, fmt.Errorf("parse the BMC address: %w", err)
	}
	host := u.Hostname()
	if checkHost(host) != nil {
		return nil, fmt.Errorf("the BMC address has no usable host")
	}
	return u, nil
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
