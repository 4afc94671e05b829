package identity

import (
	"slices"
	"strings"
)

// rank orders the keys. A smaller one is stronger.
type rank uint8

const (
	rankBoard rank = iota
	rankUUID
	rankMAC
	rankSerial
	rankChassis
	rankNodeID
)

// keys names the ranks, strongest first.
var keys = [...]Key{KeyBoardSerial, KeyUUID, KeyMAC, KeySerial, KeyChassisSerial, KeyNodeID}

func (r rank) key() Key { return keys[r] }

// claim is a normalised value of a machine. All serials are compared with each other, because an
// inventory's serial may be any serial of the machine, and vendors use different fields for the
// same number.
type claim struct {
	token string // kind and normalised value
	text  string // the value for people
	rank  rank
	guid  bool // it is a GUID, which differs only from another GUID
}

func (c claim) isNodeID() bool { return c.rank == rankNodeID }

// isWeakerSerial reports whether c is a serial that cannot decide to whom the shared serial
// belongs. Only values of the board itself can (board serial, UUID, MAC). A system serial can also
// decide about a shared chassis serial.
func (c claim) isWeakerSerial(shared claim) bool {
	sharedSerial := shared.rank != rankUUID && shared.rank != rankMAC
	return c.rank >= rankSerial && sharedSerial && shared.rank <= c.rank
}

// claims returns the values in facts, strongest first. Each token appears once with its strongest
// rank. The result does not depend on the order of the MACs.
func claims(facts Facts) []claim {
	all := hardwareClaims(facts)
	if len(all) == 0 && facts.NodeID != "" {
		return []claim{{token: "node:" + facts.NodeID, text: facts.NodeID, rank: rankNodeID}}
	}
	return all
}

func hardwareClaims(facts Facts) []claim {
	var all []claim
	serial := func(value string, r rank) {
		all = append(all, claim{token: "serial:" + value, text: value, rank: r})
	}
	if b, ok := parseBoard(facts.BoardSerial); ok {
		for _, part := range b.parts {
			if part == b.principal {
				serial(part, rankBoard)
			} else {
				serial(part, rankSerial) // Dell writes the service tag next to the number of the board
			}
		}
	}
	if uuid := NormalizeUUID(facts.UUID); uuid != "" {
		raw, _ := parseUUID(facts.UUID)
		all = append(all, claim{token: "uuid:" + uuid, text: hyphens(raw), rank: rankUUID})
	} else if guid := NormalizeUUID(facts.GUID); guid != "" {
		raw, _ := parseUUID(facts.GUID)
		all = append(all, claim{token: "uuid:" + guid, text: hyphens(raw), rank: rankUUID, guid: true})
	}
	for _, mac := range facts.MACs {
		if mac = NormalizeMAC(mac); mac != "" {
			all = append(all, claim{token: macToken(mac), text: mac, rank: rankMAC})
		}
	}
	for _, part := range serialParts(facts.Serial) {
		serial(part, rankSerial)
	}
	for _, part := range serialParts(facts.ChassisSerial) {
		serial(part, rankChassis)
	}
	return strongest(all)
}

func macToken(mac string) string { return "mac:" + mac }

// strongest sorts claims by rank and value, and removes duplicates.
func strongest(all []claim) []claim {
	slices.SortFunc(all, func(a, b claim) int {
		if a.rank != b.rank {
			return int(a.rank) - int(b.rank)
		}
		if c := strings.Compare(a.token, b.token); c != 0 {
			return c
		}
		return strings.Compare(a.text, b.text)
	})
	kept := all[:0]
	for _, c := range all {
		if !slices.ContainsFunc(kept, func(k claim) bool { return k.token == c.token }) {
			kept = append(kept, c)
		}
	}
	return kept
}

// board is a normalised board serial. SMBIOS type 2 of a Dell combines the service tag, the number
// of the board and a slot: ".TAG.CNxxxx.01a." or "/TAG/CNxxxx/" (netbox-agent#27, Dasharo#155). Its
// BMC reports only the number.
type board struct {
	principal string   // the number of the board
	parts     []string // principal and service tag
}

func parseBoard(serial string) (board, bool) {
	parts := serialParts(serial)
	switch len(parts) {
	case 0:
		return board{}, false
	case 1:
		return board{principal: parts[0], parts: parts}, true
	default:
		return board{principal: parts[1], parts: parts}, true
	}
}

// same reports whether two serials belong to the same board. The number of the board must agree in
// two combined serials, because the service tag stays when the board is replaced.
func (b board) same(other board) bool {
	if len(b.parts) > 1 && len(other.parts) > 1 {
		return b.principal == other.principal
	}
	return slices.ContainsFunc(b.parts, func(part string) bool { return slices.Contains(other.parts, part) })
}

// shortestPart is the minimum length of a number in a combined Dell serial. Shorter parts are slots
// ("01a"). Service tags have 5 to 7 characters.
const shortestPart = 5

// serialParts normalises a serial and splits a combined Dell serial. Others are not split, because
// HPE board serials may contain "/" and ".".
func serialParts(serial string) []string {
	whole := NormalizeSerial(serial)
	if whole == "" {
		return nil
	}
	if whole[0] != '.' && whole[0] != '/' {
		return []string{whole}
	}
	var parts []string
	for _, part := range strings.FieldsFunc(whole, func(r rune) bool { return r == '.' || r == '/' }) {
		part = NormalizeSerial(part)
		if len(part) >= shortestPart && !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}
	const tagAndNumber = 2
	switch {
	case len(parts) == 0:
		return []string{whole}
	case len(parts) > tagAndNumber:
		return parts[:tagAndNumber]
	default:
		return parts
	}
}
