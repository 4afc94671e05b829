package canonical

import (
	"bytes"
	"regexp"
)

// credentialInText matches what Talos only passes on, and so does not redact: the password of a URL, a private key, or a
// Secret of Kubernetes with its data.
var credentialInText = regexp.MustCompile(`://[^/\s:@]+:[^/\s@{$]+@|PRIVATE KEY-----|(?s:\bkind: Secret\b.*\b(stringData|data):)`)

// HasCredential reports whether a patch is known to have one. A template may get its values from elsewhere.
func HasCredential(patch []byte) bool {
	if bytes.Contains(patch, []byte("{{")) {
		return false
	}

	if credentialInText.Match(patch) {
		return true
	}

	r, err := NewRedactor(patch)
	if err != nil {
		return false
	}

	plain, errPlain := r.Plain()
	redacted, errRedacted := r.Redacted()

	return errPlain == nil && errRedacted == nil && !bytes.Equal(plain, redacted)
}
