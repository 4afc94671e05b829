package tftp

import (
	"errors"
	"net"
	"net/netip"
	"time"
)

// Outcome is the result of a transfer.
type Outcome string

// The outcomes.
const (
	// Done: the client acknowledged the last block.
	Done Outcome = "done"
	// Probed: the client only asked for the size, as EDK2 and Intel ROMs do before the real
	// request. This is not an error.
	Probed Outcome = "probed"
	// Aborted: the client stopped the transfer.
	Aborted Outcome = "aborted"
	// Failed: the client stopped answering, or the server ended.
	Failed Outcome = "failed"
	// Missing: there is no file with that name.
	Missing Outcome = "missing"
	// Refused: there are too many transfers.
	Refused Outcome = "refused"
)

// Transfer is one finished read request.
type Transfer struct {
	// Requested is the name that the client sent, up to its first unprintable character.
	Requested string
	// Name is the boot file that Requested stands for, or "" if none was found.
	Name string
	// Client is the client's address and port; Local is the address of this host.
	Client netip.AddrPort
	Local  netip.Addr
	// Sent is how many bytes of the file were handed to the network, without repetitions. Size is
	// the size of the file.
	Sent, Size int64
	Started    time.Time
	Duration   time.Duration
	Outcome    Outcome
	// Error describes an outcome other than Done. It may be empty.
	Error string
	// Diagnosis says what to check if the client fell silent. Otherwise it is empty.
	Diagnosis string
}

// outcome derives the result from the error. An error that is not a timeout is an ERROR packet
// of the client.
func outcome(sent int64, err error) Outcome {
	var silence net.Error
	switch {
	case err == nil:
		return Done
	case errors.As(err, &silence):
		return Failed
	case sent == 0:
		return Probed
	}
	return Aborted
}

// diagnosis explains a transfer that timed out.
func (s *Server) diagnosis(acknowledged bool) string {
	switch {
	case acknowledged:
		return "a TFTP transfer started and then stalled: if a tunnel or a firewall in the path drops large packets, lower tftp.blockSize"
	case s.options.SinglePort:
		return "a TFTP request arrived, but the response was never acknowledged: check the return route, and that each firewall lets UDP from port 69 through"
	}
	return "a TFTP request arrived, but the response was never acknowledged: if a firewall or NAT is in the path, set tftp.singlePort to true"
}

// tell logs and reports a finished transfer.
func (s *Server) tell(t Transfer) {
	if t.Diagnosis != "" && s.silences.Allow() {
		s.options.Log.Warn(t.Diagnosis, "client", t.Client, "requested", t.Requested, "sent", t.Sent)
	}
	if t.Outcome == Refused {
		s.refusals.Do(func() {
			s.options.Log.Warn("TFTP requests are refused: too many concurrent transfers; raise the limits if these are all real machines", "client", t.Client.Addr())
		})
	}
	s.options.Log.Debug("TFTP transfer", "client", t.Client, "requested", t.Requested, "outcome", t.Outcome, "sent", t.Sent, "size", t.Size, "duration", t.Duration, "error", t.Error)
	if s.options.OnTransfer != nil {
		s.options.OnTransfer(t)
	}
}
