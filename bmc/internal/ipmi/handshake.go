package ipmi

import (
	"bytes"
	"sync"

	"github.com/bougou/go-ipmi/pkg/types"
)

// Offsets in a datagram of IPMI 2.0 (table 13-8), and in the messages of a login (tables 13-9 to 13-14).
const (
	formatAt, payloadTypeAt, sessionAt, sequenceAt, payloadAt = 4, 5, 6, 10, 16

	tagAt             = payloadAt
	levelAt, statusAt = payloadAt + 1, payloadAt + 1
	idAt, idEnd       = payloadAt + 4, payloadAt + 8
)

// noPayload is the type of a datagram that is not in the format of IPMI 2.0.
const noPayload types.PayloadType = 0xff

func payloadType(datagram []byte) types.PayloadType {
	const version2 = 0x06
	if len(datagram) < payloadAt || datagram[formatAt] != version2 {
		return noPayload
	}
	return types.PayloadType(datagram[payloadTypeAt] & 0x3f)
}

// handshake matches the responses of a login with its requests. The library does that only for
// commands: during a login, it takes whichever datagram comes next.
type handshake struct {
	level Level
	tag   byte // of Open Session; it tells a late refusal of another suite from ours

	mu           sync.Mutex
	awaited      types.PayloadType
	ours, theirs [4]byte // the session IDs
	challenge    []byte  // the latest RAKP 2
	seen         progress
}

// progress is what has arrived since the last request.
type progress struct {
	responded bool
	// doubled means that Open Session got a second response, so the network duplicates datagrams.
	doubled bool
	// superseded means that RAKP 1 reached the BMC twice, and RAKP 3 was for the older challenge.
	superseded bool
}

// request notes which response is due, and returns the datagram to send.
func (h *handshake) request(datagram []byte) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seen = progress{}
	switch kind := payloadType(datagram); kind {
	case types.PayloadTypeRmcpOpenSessionRequest:
		// The library always requests the highest level. Some boards hash this level in place of
		// that of RAKP 1 (FreeIPMI's workaround opensesspriv).
		datagram = bytes.Clone(datagram)
		datagram[tagAt], datagram[levelAt] = h.tag, byte(h.level)
		h.awaited, h.ours = kind+1, [4]byte(datagram[idAt:idEnd])
	case types.PayloadTypeRAKPMessage1, types.PayloadTypeRAKPMessage3:
		h.awaited, h.theirs = kind+1, [4]byte(datagram[idAt:idEnd])
	default:
		h.awaited = types.PayloadTypeIPMI
	}
	return datagram
}

// accepts reports whether a datagram is of the kind and the session that are awaited.
func (h *handshake) accepts(datagram []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch kind := payloadType(datagram); {
	case h.awaited == types.PayloadTypeIPMI:
		return kind == h.awaited
	case !h.owns(datagram):
	case kind == h.awaited:
		if kind == types.PayloadTypeRAKPMessage2 {
			h.challenge = datagram[payloadAt:]
		}
		h.seen.responded = true
		return true
	case kind == types.PayloadTypeRmcpOpenSessionResponse:
		h.seen.doubled = true
	case kind == types.PayloadTypeRAKPMessage2 && h.challenge != nil && !bytes.Equal(datagram[payloadAt:], h.challenge):
		h.seen.superseded = true
	}
	return false
}

// owns reports whether a response may belong to this login. A refusal may lack our ID. If it were
// dropped, the login would time out, and rejected credentials would be retried (I10).
func (h *handshake) owns(datagram []byte) bool {
	if payloadType(datagram) == types.PayloadTypeRmcpOpenSessionResponse && len(datagram) > tagAt && datagram[tagAt] != h.tag && datagram[tagAt] != 0 {
		return false
	}
	if len(datagram) < idEnd {
		return true
	}
	id := [4]byte(datagram[idAt:idEnd])
	return id == h.ours || datagram[statusAt] != 0 && (id == h.theirs || id == [4]byte{})
}

// foreign reports whether the header of a datagram names another session. That of a login names none.
func (h *handshake) foreign(datagram []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	id := [4]byte(datagram[sessionAt:sequenceAt])
	return payloadType(datagram) <= types.PayloadTypeSOL && id != h.ours && id != h.theirs
}

func (h *handshake) progress() progress {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.seen
}
