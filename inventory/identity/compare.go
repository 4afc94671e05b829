package identity

import (
	"fmt"
	"slices"
)

// Compare reports whether an observed machine fits the expected facts, without looking at other
// machines. Use it to compare a BMC's report with the inventory, and Talos' report with both.
//
//   - If they agree, it returns the strongest key that agrees, true, and a sentence.
//   - If they contradict each other, it returns the key, false, and what to correct.
//   - If nothing can be compared, it returns an empty key, false, and what is missing.
//
// A different board serial is always a contradiction. A UUID that differs in both byte orders is
// one, unless the board serial agrees. A serial is one if none of the machine's serials is
// expected. A MAC never is. A node ID is only compared if neither side has another value.
func Compare(expected []Facts, observed Facts) (Key, bool, string) {
	const expectedName = "expected"
	x := &Index{candidates: []candidate{know(expectedName, expected)}}
	x.owners = make(map[string][]owner)
	c := x.candidates[0]
	for _, claim := range c.claims {
		x.owners[claim.token] = []owner{{rank: claim.rank}}
	}
	s := x.see(observed)

	knowsBoard, sameBoard := c.knowsBoard(s.board)
	if s.hasBoard && knowsBoard && !sameBoard {
		return KeyBoardSerial, false, fmt.Sprintf("the machine's board serial is %s, expected %s: this is a different board; fix boardSerial, or bmc.address if it points to the wrong machine",
			s.board.principal, c.boards[0].principal)
	}
	if known, differs := s.differentUUID(c); differs && (!s.hasBoard || !sameBoard) {
		return KeyUUID, false, fmt.Sprintf("the machine's UUID is %s, expected %s: this is a different machine; fix uuid, or bmc.address if it points to the wrong machine",
			s.uuid().text, known)
	}
	if wanted := systemSerials(expected); contradicts(wanted, s) {
		return KeySerial, false, fmt.Sprintf("the machine reports %s, expected serial %s: this is a different machine; fix serial, or bmc.address if it points to the wrong machine",
			list(s.serials(), "and"), join(wanted, "or"))
	}
	if len(s.identified) == 0 {
		if slices.ContainsFunc(s.seen, claim.isNodeID) && slices.ContainsFunc(c.claims, claim.isNodeID) {
			return KeyNodeID, false, fmt.Sprintf("the Talos node ID is %s, expected %s: this is a different node; fix ip, or nodeID if the node was recreated",
				s.seen[0].text, c.claims[0].text)
		}
		return "", false, unconfirmed(c, s)
	}
	own := s.strongestOwn(c)
	return own.rank.key(), true, fmt.Sprintf("%s matches", own)
}

// systemSerials returns the normalised values of the field Serial.
func systemSerials(facts []Facts) []string {
	serials := make([]string, 0, len(facts))
	for _, f := range facts {
		serials = append(serials, serialParts(f.Serial)...)
	}
	slices.Sort(serials)
	return slices.Compact(serials)
}

// contradicts reports whether the machine shows serials, but none of the wanted ones.
func contradicts(wanted []string, s sight) bool {
	seen := s.serials()
	if len(wanted) == 0 || len(seen) == 0 {
		return false
	}
	return !slices.ContainsFunc(seen, func(c claim) bool { return slices.Contains(wanted, c.text) })
}

func unconfirmed(c candidate, s sight) string {
	switch {
	case len(s.seen) == 0:
		return "the machine reports no usable serial, board serial, UUID or MAC, so its identity cannot be verified"
	case len(c.claims) == 0:
		return "the inventory has no identifiers to verify the machine against: give its node a bmc.address, serial, boardSerial, uuid or mac"
	}
	return fmt.Sprintf("the machine reports %s, which cannot be compared; expected %s", list(s.seen, "and"), list(c.claims, "or"))
}
