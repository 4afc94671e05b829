package inventory

import (
	"fmt"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input/yamlhint"
	"github.com/talos-provision/provision/internal/wording"
)

// unknownKey reports an unknown key without its value, because it may be a password.
func unknownKey(key *yaml.Node, path, parent string) Finding {
	word := wording.Excerpt(key.Value)
	if isSecret(key.Value) {
		return clearPassword(key, path, parent+word)
	}
	return at(key, RuleUnknownKey, path, fmt.Sprintf("unknown key %s%s", parent, word), suggestKey(strings.TrimSuffix(parent, "."), key.Value))
}

// clearPassword reports a key with a password, without its value (I9).
func clearPassword(key *yaml.Node, path, name string) Finding {
	return at(key, RuleClearPassword, path, name+": passwords are not allowed in the inventory",
		"remove it and change the password, since it may be in the Git history; then specify "+waysToPassword)
}

// isSecret reports whether a key seems to contain a secret. Keys that say where a password is do
// not, and neither do misspellings of them.
func isSecret(key string) bool {
	word := strings.ToLower(strings.Map(dropPunctuation, key))
	for _, whole := range []string{"pass", "pw", "pwd", "credentials", "apikey"} {
		if word == whole || word == "bmc"+whole || word == "ipmi"+whole {
			return true
		}
	}
	for _, way := range []string{"passwordenv", "passwordfile", "passwordcommand", "secretsbundle"} {
		if strings.HasSuffix(word, way) || yamlhint.Distance(word, way) <= 2 {
			return false
		}
	}
	return isPassword(key) || strings.Contains(word, "secret") || strings.Contains(word, "token")
}

// isPassword reports whether the key of a label seems to name a password.
func isPassword(key string) bool {
	word := strings.ToLower(key)
	return strings.Contains(word, "password") || strings.Contains(word, "passwd") || strings.Contains(word, "passphrase")
}

func dropPunctuation(r rune) rune {
	if r == '-' || r == '_' || r == '.' {
		return -1
	}
	return r
}
