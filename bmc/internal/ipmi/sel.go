package ipmi

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/bougou/go-ipmi/pkg/types"
)

// Event is a record of the System Event Log (IPMI 2.0, section 32).
type Event struct {
	// Time is by the BMC's clock.
	Time     time.Time
	Severity types.EventSeverity
	Text     string
}

const (
	lastRecord = 0xffff
	recordSize = 16
)

// LogTime returns the time of the clock that dates the events.
func (send BMC) LogTime(ctx context.Context) (time.Time, error) {
	data, err := send.ask(ctx, 4, Command{Name: "Get SEL Time", Function: fnStorage, Code: 0x48})
	if err != nil {
		return time.Time{}, err
	}

	return time.Unix(int64(binary.LittleEndian.Uint32(data)), 0), nil
}

// LastEvents returns the end of the log, the newest event last. Records only link forwards, so it counts their IDs back from the
// last one, and stops at a gap.
func (send BMC) LastEvents(ctx context.Context, most int) (events []Event, err error) {
	info, err := send.ask(ctx, 3, Command{Name: "Get SEL Info", Function: fnStorage, Code: 0x40})
	if err != nil {
		return nil, err
	}

	id := uint16(lastRecord)
	for range min(most, int(binary.LittleEndian.Uint16(info[1:]))) {
		record, err := send.readRecord(ctx, id)
		if Rejected(err) && id != lastRecord {
			break
		}
		if err != nil {
			return nil, err
		}

		if s := record.Standard; s != nil { // only its vendor can read another kind
			events = append([]Event{{Time: s.Timestamp, Severity: s.EventSeverity(), Text: describeEvent(s)}}, events...)
		}

		if record.RecordID <= 1 {
			break
		}
		id = record.RecordID - 1
	}

	return events, nil
}

func (send BMC) readRecord(ctx context.Context, id uint16) (*types.SEL, error) {
	const nextID, wholeRecord = 2, 0xff

	request := binary.LittleEndian.AppendUint16([]byte{0, 0}, id) // a whole record needs no reservation
	request = append(request, 0, wholeRecord)

	data, err := send.ask(ctx, nextID+recordSize, Command{Name: "Get SEL Entry", Function: fnStorage, Code: 0x43, Data: request})
	if err != nil {
		return nil, err
	}

	return types.ParseSEL(data[nextID : nextID+recordSize])
}

func describeEvent(s *types.SELStandard) string {
	text := s.SensorType.String() + " sensor"
	if event := s.EventString(); event != "" {
		text += ": " + event
	}

	if s.EventDir == types.EventDirDeassertion {
		text += ", deasserted"
	}

	return text
}
