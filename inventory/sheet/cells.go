package sheet

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	// nothing matches the words for an empty cell.
	nothing = regexp.MustCompile(`(?i)^([-–—?]*|#?n/a|na|nan|none|null|nil|tbd|tba|unknown)$`)
	// asText matches the ways to keep a spreadsheet from reading a cell as a number: '0042 and ="0042".
	asText = regexp.MustCompile(`^(?:'([^']*)|="([^"]*)")$`)
	// rounded matches a long number of which a spreadsheet has kept only the first digits.
	rounded = regexp.MustCompile(`^\d([.,]\d+)?[eE]\+\d+$`)
	// failedFormula matches #REF!, #NAME? and their like.
	failedFormula = regexp.MustCompile(`^#[A-Z/0]+[!?]$`)
)

// typed returns a cell without what surrounds it.
func (r record) typed(i int) string {
	if i >= len(r.cells) {
		return ""
	}
	value := strings.TrimFunc(r.cells[i], func(c rune) bool { return unicode.IsSpace(c) || !unicode.IsPrint(c) })
	return asText.ReplaceAllString(value, "$1$2")
}

// value is like typed, but "" if the cell says that it is empty.
func (r record) value(i int) string {
	if value := r.typed(i); !nothing.MatchString(value) {
		return value
	}
	return ""
}

var errNotUTF8 = errors.New("is not UTF-8 text: save the table as CSV in UTF-8")

// damage returns an error if the value that a person entered is lost.
func damage(value string) error {
	switch {
	case strings.Contains(value, "\n"): // two stray quotes can enclose other rows
		return errors.New("has multiple lines: fix the quotes there, or write it on one line")
	case strings.Contains(value, undecoded):
		return errNotUTF8
	case rounded.MatchString(value):
		return fmt.Errorf("is %q: the spreadsheet has rounded it; format the column as text, enter the value again, and save", value)
	case failedFormula.MatchString(value):
		return fmt.Errorf("is %q: fix its formula, and save again", value)
	}
	return nil
}

// spelling is a way in which people write a value of some fields.
type spelling struct {
	fields []string
	typed  *regexp.Regexp
	meant  string // with $1 for the first group; "" is no value
}

func spelled(fields, typed, meant string) spelling {
	return spelling{strings.Fields(fields), regexp.MustCompile(`(?i)^(?:` + typed + `)$`), meant}
}

// spellings are applied in this order.
var spellings = []spelling{
	spelled("vlan netmask serial boardSerial labels.rack", `(\d+)[.,]00?`, "$1"),
	spelled("ip netmask gateway", `dhcp|dynamic|auto`, ""),
	spelled("gateway bmc.address", `(\d+\.\d+\.\d+\.\d+)/\d+`, "$1"),
	spelled("bmc.address", `([\da-f]*:[\da-f]*:[\da-f:]*)/\d+`, "$1"),
	spelled("netmask", `(?:\d+\.\d+\.\d+\.\d+)?/(\d+)`, "$1"),
	spelled("vlan", `untagged|native`, ""),
	spelled("vlan", `vlan[ -]?(\d+)|.* \((\d+)\)`, "$1$2"), // NetBox writes "name (id)"
	spelled("vlan", `(\d)[,.'’ \x{a0}\x{202f}](\d{3})`, "$1$2"),
	spelled("arch", `amd64|x86[_-]64|x64`, "amd64"),
	spelled("arch", `arm64|aarch64`, "arm64"),
	spelled("labels.role", `(?:(?:k8s|kubernetes|talos)[ _-]?)?(?:control[ _-]?plane|cp|master)(?:[ _-]?node)?`, "controlplane"),
	spelled("labels.role", `(?:(?:k8s|kubernetes|talos)[ _-]?)?worker(?:[ _-]?node)?`, "worker"),
}

// tidy converts a value to the form of an inventory.
func tidy(field, value string) string {
	for _, s := range spellings {
		if slices.Contains(s.fields, field) {
			value = s.typed.ReplaceAllString(value, s.meant)
		}
	}
	if field != "name" {
		return value
	}
	if _, err := netip.ParseAddr(value); err != nil {
		value, _, _ = strings.Cut(value, ".") // the rest is its domain
	}
	return strings.ToLower(value)
}

const macPattern = `[0-9A-Fa-f]{2}(?:[^0-9A-Fa-f]?[0-9A-Fa-f]{2}){5}`

var (
	oneMAC   = regexp.MustCompile(macPattern)
	onlyMACs = regexp.MustCompile(`^` + macPattern + `(?:[\s,;/|]+` + macPattern + `)*$`)
	hexPair  = regexp.MustCompile(`[0-9a-f]{2}`)
)

// macsIn returns the MACs of a cell, with colons. Any other text stays as it is, for validation to refuse.
func macsIn(value string) []string {
	if !onlyMACs.MatchString(value) {
		return []string{value}
	}
	macs := oneMAC.FindAllString(strings.ToLower(value), -1)
	for i, mac := range macs {
		macs[i] = strings.Join(hexPair.FindAllString(mac, -1), ":")
	}
	return macs
}
