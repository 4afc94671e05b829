package identity

import (
	"encoding/hex"
	"net"
	"slices"
	"strings"
	"unicode"
)

// maxSerial limits a serial, in bytes. SMBIOS strings of real machines are shorter than 64 bytes.
// Longer values must not fill the index.
const maxSerial = 256

// NormalizeSerial returns a serial in upper case, without the spaces, NULs and control characters
// that firmware adds at the ends, and with single spaces inside. iPXE keeps spaces at the end. The
// result is "" if the value identifies nothing, because it is blank, a placeholder, or longer than
// 256 bytes.
func NormalizeSerial(serial string) string {
	clean := cleanText(serial)
	if len(clean) > maxSerial || IsPlaceholder(clean) {
		return ""
	}
	return clean
}

// NormalizeUUID returns a UUID in lower case with hyphens. The result is the same for both byte
// orders of the first three fields, because BMC and BIOS versions disagree about them (SMBIOS 2.6
// section 7.2.1; go-hal#57). It accepts any case, braces, "urn:uuid:" and missing hyphens. The
// result is "" for anything else, and for UUIDs that vendors use on every board.
func NormalizeUUID(uuid string) string {
	raw, ok := parseUUID(uuid)
	if !ok {
		return ""
	}
	canonical := canonicalUUID(raw)
	if placeholderUUIDs[canonical] || repeated(canonical) {
		return ""
	}
	return canonical
}

// NormalizeMAC returns a MAC as six lower-case octets with colons. It accepts colons, hyphens,
// dots, or no separators. The result is "" for anything else, and for addresses that no single card
// has: all zeros, all ones and multicast.
func NormalizeMAC(mac string) string {
	raw, ok := parseMAC(strings.TrimFunc(mac, isPadding))
	if !ok {
		return ""
	}
	const multicast = 0x01
	if raw[0]&multicast != 0 || raw == [6]byte{} {
		return ""
	}
	return net.HardwareAddr(raw[:]).String()
}

// isLocal reports whether a MAC is locally administered. Such a MAC was not given to a single card
// by its vendor. Software made it, or every board of a model has it.
func isLocal(mac string) bool {
	const local = 0x02
	raw, ok := parseMAC(mac)
	return ok && raw[0]&local != 0
}

// parseMAC reads twelve hex digits. Colons, hyphens and dots between them are ignored.
func parseMAC(s string) (raw [6]byte, ok bool) {
	digits := make([]byte, 0, 2*len(raw))
	for i := range len(s) {
		switch c := s[i]; {
		case c == ':' || c == '-' || c == '.':
		case len(digits) == cap(digits):
			return raw, false
		default:
			digits = append(digits, c)
		}
	}
	n, err := hex.Decode(raw[:], digits)
	return raw, err == nil && n == len(raw)
}

func isPadding(r rune) bool {
	return unicode.IsSpace(r) || unicode.IsControl(r) || r == unicode.ReplacementChar || r == '\ufeff'
}

// Text returns a string of firmware for people, without padding, and with single spaces instead of
// other white space and control characters.
func Text(s string) string { return strings.Join(strings.FieldsFunc(s, isPadding), " ") }

// cleanText is Text in upper case.
func cleanText(s string) string { return strings.ToUpper(Text(s)) }

func parseUUID(s string) ([16]byte, bool) {
	text := strings.ToLower(cleanText(s))
	text = strings.TrimPrefix(text, "urn:uuid:")
	text = strings.TrimSuffix(strings.TrimPrefix(text, "{"), "}")
	raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(raw) != 16 {
		return [16]byte{}, false
	}
	return [16]byte(raw), true
}

// canonicalUUID returns the smaller text of the two byte orders, so that both have the same result.
func canonicalUUID(raw [16]byte) string { return min(hyphens(raw), hyphens(swapped(raw))) }

// SwapUUID returns a UUID in the other byte order, or "" if the text is no UUID.
func SwapUUID(uuid string) string {
	raw, ok := parseUUID(uuid)
	if !ok {
		return ""
	}
	return hyphens(swapped(raw))
}

// swapped reverses the bytes of each of the first three fields (SMBIOS 2.6 section 7.2.1).
func swapped(raw [16]byte) [16]byte {
	slices.Reverse(raw[0:4])
	slices.Reverse(raw[4:6])
	slices.Reverse(raw[6:8])
	return raw
}

func hyphens(raw [16]byte) string {
	s := hex.EncodeToString(raw[:])
	return s[:8] + "-" + s[8:12] + "-" + s[12:16] + "-" + s[16:20] + "-" + s[20:]
}

// MissingMACs returns those of some MACs that others do not have, in any spelling.
func MissingMACs(macs, others []string) []string {
	return slices.DeleteFunc(slices.Clone(macs), func(mac string) bool {
		return slices.ContainsFunc(others, func(other string) bool { return NormalizeMAC(other) == NormalizeMAC(mac) })
	})
}
