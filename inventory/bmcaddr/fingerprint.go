package bmcaddr

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"strings"
)

// Fingerprint is the SHA-256 of a certificate's public key.
type Fingerprint [sha256.Size]byte

// String returns "sha256/" and base64.
func (f Fingerprint) String() string { return "sha256/" + base64.StdEncoding.EncodeToString(f[:]) }

// ParseFingerprint accepts base64 with or without padding, and hex with or without colons, after any
// of the prefixes that curl, OpenSSH and browsers print.
func ParseFingerprint(text string) (Fingerprint, bool) {
	text = strings.TrimSpace(text)
	// Every prefix is tried, because base64 may begin with a slash too.
	for _, prefix := range []string{"", "sha256/", "sha256//", "sha256:", "sha256="} {
		if len(text) < len(prefix) || !strings.EqualFold(text[:len(prefix)], prefix) {
			continue
		}
		digits := text[len(prefix):]
		sum, err := hex.DecodeString(strings.ReplaceAll(digits, ":", ""))
		if err != nil || len(sum) != sha256.Size {
			sum, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(digits, "="))
		}
		if err == nil && len(sum) == sha256.Size {
			return Fingerprint(sum), true
		}
	}
	return Fingerprint{}, false
}
