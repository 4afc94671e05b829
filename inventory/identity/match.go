package identity

import "slices"

// Match decides which candidate the observed machine is.
//
// A value that one candidate has identifies it. A value that several candidates have identifies
// none of them. All identifying values of the machine must point to the same candidate, and none of
// these may contradict it:
//
//   - a different board serial, or a UUID that differs in both byte orders. The UUID does not count
//     if the board serial agrees, because a Supermicro UUID depends on the network card
//     (metal-hammer#52);
//   - serials that are known on both sides and have nothing in common, if only a UUID or a MAC
//     agrees. Then a card or a BIOS image was moved;
//   - a shared value that other candidates have, and this one has not;
//   - a board serial that several candidates have. A board is one machine, so all of them are in
//     conflict (I1).
//
// A different MAC contradicts nothing, because BMCs list only some of the cards. Several machines
// may show the same MAC. Cards are moved, and the link to the BMC has the same MAC on every board
// of some models, of which perhaps only one has shown it so far (metal3-docs#595). Therefore, a MAC
// is ignored if it belongs to candidates that the machine is not, according to board serial, UUID
// or serial, and if other values decide. These are a board serial or UUID that only one candidate
// has. For a locally administered MAC, another MAC is enough.
//
// In all other cases a MAC counts. It identifies a machine that shows nothing else, even if it is
// locally administered, because virtual machines have no other MACs. A MAC is also never ignored if
// a source reports it without serial and UUID, as an inventory file may do. It shows that two BMCs
// were swapped that list no cards (I1).
//
// A node ID only identifies a machine and a candidate that both have no other value.
//
// The result does not depend on any order. A new candidate usually leaves a match as it is or turns
// it into a conflict. It can only take a match over if it has all values that the machine shares
// with the previous candidate, and also the machine's board serial, UUID or MAC. The machine's
// system serial is enough if the previous candidate only shared the chassis serial.
func (x *Index) Match(observed Facts) Verdict {
	x.mu.RLock()
	defer x.mu.RUnlock()
	s := x.see(observed)
	verdict := s.verdict()
	if verdict.Outcome != Conflict {
		return verdict
	}
	var macs []string
	weakest := rankMAC // a value that may decide
	for _, mac := range observed.MACs {
		switch mac = NormalizeMAC(mac); {
		case !s.isOthers(mac):
			macs = append(macs, mac)
		case !isLocal(mac):
			weakest = rankUUID
		}
	}
	observed.MACs = macs
	rest := x.see(observed)
	settled := rest.verdict()
	if settled.Outcome == Match && rest.strongestUnique(x.candidates[rest.identified[0]]).rank <= weakest {
		return settled
	}
	return verdict
}

// isOthers reports whether a MAC is only known from other machines, or from so many that it means
// nothing.
func (s sight) isOthers(mac string) bool {
	token := macToken(mac)
	owners := s.index.owners[token]
	if len(owners) > mostSharing {
		return true
	}
	return len(owners) > 0 && !slices.ContainsFunc(owners, func(o owner) bool {
		c := s.index.candidates[o.candidate]
		return slices.Contains(c.bare, token) || !s.isAnother(c)
	})
}

// isAnother reports whether the machine is not the candidate. The strongest value that both have
// decides: board serial, UUID or serials.
func (s sight) isAnother(c candidate) bool {
	if knowsBoard, same := c.knowsBoard(s.board); s.hasBoard && knowsBoard {
		return !same
	}
	if s.comparableUUID(c) != "" {
		_, differs := s.differentUUID(c)
		return differs
	}
	return s.serialsDisagree(c)
}

func (s sight) verdict() Verdict {
	switch {
	case len(s.seen) == 0:
		return s.nothingUsable()
	case len(s.boardOwners) > 1:
		return s.boardTwice()
	case len(s.identified) == 0 && len(s.shared) == 0:
		return s.nobody()
	case len(s.identified) == 0:
		return s.onlyShared()
	case len(s.identified) > 1:
		return s.several()
	}
	return s.one(s.identified[0])
}

// sight is an observed machine compared with the index.
type sight struct {
	index       *Index
	seen        []claim // strongest first
	board       board
	hasBoard    bool
	identified  []int32 // candidates that have one of these values alone
	shared      []claim // values that several candidates have
	boardOwners []int32 // candidates with the machine's board serial
}

func (x *Index) see(observed Facts) sight {
	s := sight{index: x, seen: claims(observed)}
	s.board, s.hasBoard = parseBoard(observed.BoardSerial)
	for _, c := range s.seen {
		owners := x.owners[c.token]
		switch {
		case len(owners) == 1:
			if !slices.Contains(s.identified, owners[0].candidate) {
				s.identified = append(s.identified, owners[0].candidate)
			}
		case len(owners) > 1:
			s.shared = append(s.shared, c)
		}
		if c.rank == rankBoard {
			s.boardOwners = x.boardOwners(c.token)
		}
	}
	return s
}

// boardOwners returns the candidates with this board serial.
func (x *Index) boardOwners(token string) []int32 {
	var ids []int32
	for _, o := range x.owners[token] {
		if o.rank == rankBoard {
			ids = append(ids, o.candidate)
		}
	}
	return ids
}

// one decides if the machine's values identify only one candidate.
func (s sight) one(id int32) Verdict {
	c := s.index.candidates[id]
	own := s.strongestOwn(c)
	knowsBoard, sameBoard := c.knowsBoard(s.board)
	if s.hasBoard && knowsBoard && !sameBoard {
		return s.otherBoard(c, own)
	}
	boardAgrees := s.hasBoard && sameBoard
	differentUUID, hasDifferentUUID := s.differentUUID(c)
	if hasDifferentUUID && !boardAgrees {
		return s.otherUUID(c, own, differentUUID)
	}
	if (own.rank == rankUUID || own.rank == rankMAC) && s.serialsDisagree(c) {
		return s.otherSerial(c, own)
	}
	for _, shared := range s.shared {
		if _, claims := c.rankOf(shared.token); !claims {
			return s.foreign(c, own, shared)
		}
		if unique := s.strongestUnique(c); unique.isWeakerSerial(shared) {
			return s.onlySerial(id, shared, unique)
		}
	}
	return s.match(c, own, differentUUID)
}

// strongestOwn returns the strongest value that the candidate shares with the machine. A serial
// counts as a board serial if either side calls it so.
func (s sight) strongestOwn(c candidate) claim {
	return s.strongest(c, func(claim) bool { return true })
}

// strongestUnique is the same for values that no other candidate has.
func (s sight) strongestUnique(c candidate) claim {
	return s.strongest(c, func(seen claim) bool { return len(s.index.owners[seen.token]) == 1 })
}

func (s sight) strongest(c candidate, use func(claim) bool) claim {
	best, found := claim{}, false
	for _, seen := range s.seen {
		r, ok := c.rankOf(seen.token)
		if !ok || !use(seen) {
			continue
		}
		seen.rank = min(seen.rank, r)
		if !found || seen.rank < best.rank {
			best, found = seen, true
		}
	}
	return best
}

// differentUUID returns the candidate's UUID if it has one and none of its UUIDs is the machine's.
func (s sight) differentUUID(c candidate) (string, bool) {
	seen, known := s.uuid(), s.comparableUUID(c)
	if known == "" || slices.ContainsFunc(c.uuids, func(u claim) bool { return u.token == seen.token }) {
		return "", false
	}
	return known, true
}

// comparableUUID returns a UUID of the candidate that says something about the machine's, or "". A GUID
// and a UUID say something only if they agree.
func (s sight) comparableUUID(c candidate) string {
	seen := s.uuid()
	for _, u := range c.uuids {
		if seen.token != "" && (u.guid == seen.guid || u.token == seen.token) {
			return u.text
		}
	}
	return ""
}

func (s sight) uuid() claim {
	for _, seen := range s.seen {
		if seen.rank == rankUUID {
			return seen
		}
	}
	return claim{}
}

// serialsDisagree reports whether both sides have serials of system or board, and none in common.
// Chassis serials do not count. Firmware and Talos never show them, and some BMCs show nothing
// else.
func (s sight) serialsDisagree(c candidate) bool {
	comparable := false
	for _, serial := range s.serials() {
		if _, ok := c.rankOf(serial.token); ok {
			return false
		}
		comparable = comparable || serial.rank != rankChassis
	}
	return comparable && len(c.serials) > 0
}

func (s sight) serials() []claim {
	var serials []claim
	for _, seen := range s.seen {
		if seen.rank != rankUUID && seen.rank != rankMAC && !seen.isNodeID() {
			serials = append(serials, seen)
		}
	}
	return serials
}
