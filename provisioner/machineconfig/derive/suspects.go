package derive

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// A diff hides what is not known to be public. A patch is only worth keeping if it can be read, so this file makes
// exceptions to machineconfig.Suspect for what cannot be a credential, and adds what has the form of one.

var (
	loginKey = regexp.MustCompile(`(?i)(^|[_.-])(user(name)?|login|auth|authorization|pass|pwd|psk|pin)$`)
	// publicKey matches the keys that only sound secret, or that say where a secret is.
	publicKey = regexp.MustCompile(`(?i)(topology|public|label)keys?$|(file|path|dir)$`)
	// noCredential are the parts of a text in which a suspect word means nothing.
	noCredential = regexp.MustCompile(`(?i)(topology|public)key|[\w.-]+ ?= ?(true|false)\b|sha256:[0-9a-f]{64}|github(usercontent)?\.com/\S*/[0-9a-f]{40}\b`)
	loginInText  = regexp.MustCompile(`(?i)\b(user(name)?|pass|pwd|psk|auth\w*|\w*key)["']?\s*[=:]|\blogin\b|\s(-u|--user)\b|[^\s/:]+:[^\s/:]+@\w`)
	namePair     = regexp.MustCompile(`[\s"'=][A-Za-z][\w.-]*:[^\s/:"']{6,}`)
	certificate  = regexp.MustCompile(`-----BEGIN CERTIFICATE-----[\w\s+/=]*-----END CERTIFICATE-----`)
	duration     = regexp.MustCompile(`^(\d+(ms|[smh]))+$`)

	urlInText    = regexp.MustCompile(`\w://[^/\s]*(\S*)`)
	secretInPath = regexp.MustCompile(`(?i)token|passw|api-?key|[0-9a-f]{8}(-[0-9a-f]{4}){3}-`)
	apiVersion   = regexp.MustCompile(`^v\d+(alpha|beta)\d+$`)

	domainName = regexp.MustCompile(`^(\*\.|\{\{ \.name \}\}\.)?([a-z0-9-]+\.)+[a-z]{2,}(:\d+)?$`)
)

var (
	// describing are the keys of a payload that say what it is.
	describing = []string{"name", "path", "mountPath", "image", "mode"}
	// identifiers are keys below which a random word names hardware or an image.
	identifiers = []string{"match", "diskSelector", "deviceSelector", "deviceSelectors", "disks", "disk", "interface", "interfaces", "links", "link", "parent", "image", "publicKey"}
	// selectors of Kubernetes have a label in their key named key.
	selectors = []string{"tolerations", "matchExpressions", "registerWithTaints", "taints"}
)

// withoutCertificates removes certificates, which are public, from a text or from its base64.
func withoutCertificates(text string) string {
	if decoded, err := base64.StdEncoding.DecodeString(text); err == nil && certificate.Match(decoded) {
		text = string(decoded)
	}
	return certificate.ReplaceAllString(text, "")
}

// looksSecret judges a value by its key and its form.
func looksSecret(p machineconfig.Place, text string) bool {
	switch key := p.Last(); {
	case slices.Contains(machineconfig.Grammar, key) && key != "version", text == "true", text == "false",
		machineconfig.Within(machineconfig.Tunables, p) && machineconfig.Quantity.MatchString(text):
		return false
	case isCredentialKey(key) && !duration.MatchString(text) && (key != "key" || !p.Passes(selectors)), hasCredential(p, text):
		return true
	}
	return isOpaque(p) && !slices.Contains(describing, p.Last())
}

func isCredentialKey(key string) bool {
	return (machineconfig.Suspect.MatchString(key+`"`) || loginKey.MatchString(key)) && !publicKey.MatchString(key)
}

// isOpaque reports whether a place has content that Talos only passes on. No list of words could tell its secrets.
func isOpaque(p machineconfig.Place) bool {
	return machineconfig.IsPayload(p) || p.Passes([]string{"secrets", "credentials"})
}

func isFreeText(text string) bool {
	return strings.ContainsFunc(text, unicode.IsSpace) || strings.Contains(text, "=") || strings.HasPrefix(text, "-")
}

// hasCredential finds a token or a login in a text. A single word such as external-secrets is a name.
func hasCredential(p machineconfig.Place, text string) bool {
	text = noCredential.ReplaceAllString(text, "")
	for _, url := range urlInText.FindAllStringSubmatch(text, -1) {
		if strings.Contains(url[0], "?") || secretInPath.MatchString(url[1]) || slices.ContainsFunc(wordsOf(url[1]), mayBeToken) {
			return true
		}
	}
	if p.Passes(identifiers) {
		return false
	}
	prose := urlInText.ReplaceAllString(text, "")
	return slices.ContainsFunc(wordsOf(text), looksRandom) ||
		isFreeText(prose) && (machineconfig.Suspect.MatchString(prose) || loginInText.MatchString(prose) || !isOpaque(p) && namePair.MatchString(prose))
}

func wordsOf(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// mayBeToken is for the words of a URL's path, which are otherwise short names and versions.
func mayBeToken(word string) bool {
	return len(word) >= 2*machineconfig.ShortestWord ||
		len(word) >= machineconfig.ShortestWord && strings.ContainsFunc(word, unicode.IsDigit) && !apiVersion.MatchString(word)
}

// looksRandom is true for hex and base64, which change between digits, small letters and capitals more often than names do.
func looksRandom(word string) bool {
	const shortest, lettersPerChange = 12, 4
	changes, last := 0, rune(0)
	for i, r := range word {
		if i > 0 && (unicode.IsDigit(r) != unicode.IsDigit(last) || unicode.IsUpper(r) && unicode.IsLower(last)) {
			changes++
		}
		last = r
	}
	return len(word) >= shortest && changes*lettersPerChange >= len(word)
}

// needsReview is true for URLs, domains and free text.
func needsReview(p machineconfig.Place, text string) bool {
	prose := !strings.Contains(text, "{{") && !p.Passes(identifiers) && isFreeText(text)
	return prose || strings.Contains(text, "://") || domainName.MatchString(text)
}
