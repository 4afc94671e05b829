package ipmi

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/bougou/go-ipmi/pkg/types"
)

// ErrTaken means that somebody else has the serial console.
var ErrTaken = errors.New("the console is in use by another session")

// ActivateSerial asks for the serial console, signed and encrypted. The session has it until it ends.
// Deactivate Payload is never sent, because it takes the console from whoever has it.
func (send BMC) ActivateSerial(ctx context.Context) error {
	const alreadyActive = 0x80
	_, err := send(ctx, Command{Name: "Activate Payload", Function: fnApp, Code: 0x48, Data: []byte{0x01, 0x01, 0xc0, 0, 0, 0}})
	if r, refused := errors.AsType[*Refusal](err); refused && r.Code == alreadyActive {
		return ErrTaken
	}
	return err
}

// Listen copies the serial output until the session or ctx ends (IPMI 2.0, 15.9). It types nothing.
// The library's SOLStream is not used, because it polls ten times a second and ends at the first gap.
func (s *Session) Listen(ctx context.Context, to io.Writer) error {
	const deactivated = 0x10
	var last types.SOLPayloadPacket
	var newest uint32
	for {
		var packet types.SOLPayloadResponse
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.line.ended:
			return s.line.err
		case datagram := <-s.line.serial:
			if s.client.ParseRmcpResponse(ctx, datagram, types.CommandSOLPayload, &packet) != nil {
				continue
			}
			sequence := binary.LittleEndian.Uint32(datagram[sequenceAt:])
			if sequence < newest { // a late copy of text that was recorded
				continue
			}
			newest = sequence
		}
		if packet.SequenceNumber != 0 {
			text := packet.CharacterData
			if packet.SequenceNumber == last.SequenceNumber { // it is sent again, perhaps with more text
				text = text[min(len(text), len(last.CharacterData)):]
			}
			last = packet.SOLPayloadPacket
			if _, err := to.Write(text); err != nil {
				return err
			}
			receipt := types.SOLPayloadPacket{AckedSequenceNumber: last.SequenceNumber, AcceptedCharacterCount: byte(len(last.CharacterData) & 0xff)}
			if err := s.post(ctx, &types.SOLPayloadRequest{SOLPayloadPacket: receipt}); err != nil {
				return err
			}
		}
		if packet.ControlByte&deactivated != 0 {
			return ErrTaken
		}
	}
}
