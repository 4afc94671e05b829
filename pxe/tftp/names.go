package tftp

import (
	"net"
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/pxe/ipxe"
)

// cleanName normalises a requested name: without a leading slash, and in lower case. It returns
// false for names that leave the root. Some firmware sends backslashes (ipxe PR#31). ROMs that read
// DHCP option 67 as a C string append bytes of the next option (netboot.xyz#1198).
func cleanName(requested string) (string, bool) {
	if end := strings.IndexFunc(requested, unprintable); end >= 0 {
		requested = requested[:end]
	}
	name := strings.ToLower(strings.ReplaceAll(requested, `\`, "/"))
	name = path.Clean(strings.TrimLeft(name, "/"))
	if name == "." || name == ".." || strings.HasPrefix(name, "../") {
		return "", false
	}
	return name, true
}

// unprintable reports everything except printable ASCII. Bytes that are not UTF-8 arrive as the
// replacement rune, and are unprintable too.
func unprintable(r rune) bool { return r < ' ' || r > '~' }

// resolve finds the table's name for a requested one. autoexec.ipxe may be in any folder. A binary
// must be in the root or in a folder with the name of the client's MAC (smee#537). If there is no
// exact match, the longest name counts with which the request begins.
func resolve(requested string) (string, bool) {
	name, ok := cleanName(requested)
	if !ok {
		return "", false
	}
	folder, base := path.Split(name)
	if base == ipxe.Autoexec {
		return ipxe.Autoexec, true
	}
	if folder != "" {
		if _, err := net.ParseMAC(strings.TrimSuffix(folder, "/")); err != nil {
			return "", false
		}
	}
	if ipxe.Known(base) {
		return base, true
	}
	known := ipxe.Names()
	slices.SortFunc(known, func(a, b string) int { return len(b) - len(a) })
	for _, candidate := range known {
		if strings.HasPrefix(base, candidate) {
			return candidate, true
		}
	}
	return "", false
}

// printable cuts a text from the network at the first character that must not be logged.
func printable(text string) string {
	if end := strings.IndexFunc(text, unprintable); end >= 0 {
		text = text[:end]
	}
	const longest = 128
	return text[:min(len(text), longest)]
}
