package ipmi

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/bougou/go-ipmi/pkg/types"
)

// FRU is what the BMC's inventory says about the machine. Unknown values are "".
type FRU struct {
	ChassisSerial                            string
	BoardMaker, BoardName, BoardSerial       string
	ProductMaker, ProductName, ProductSerial string
}

// errDamaged means that a part of the FRU is erased, too short, or has a wrong checksum.
var errDamaged = errors.New("the FRU is damaged")

// FRU reads device 0 (FRU Information Storage Definition 1.0). Each area is read by itself, so that a
// damaged one loses only its own values. A BMC without a FRU gives no values and no error.
func (send BMC) FRU(ctx context.Context) (FRU, error) {
	var f FRU
	header, err := send.readFRU(ctx, 0, 8)
	if err != nil || !intact(header) {
		return f, unlessAbsent(err)
	}
	for _, area := range []struct {
		offset byte
		head   int // bytes before the first text
		texts  []*string
	}{
		{header[2], 3, []*string{nil, &f.ChassisSerial}},
		{header[3], 6, []*string{&f.BoardMaker, &f.BoardName, &f.BoardSerial}},
		{header[4], 3, []*string{&f.ProductMaker, &f.ProductName, nil, nil, &f.ProductSerial}},
	} {
		if area.offset == 0 {
			continue
		}
		data, err := send.readArea(ctx, 8*int(area.offset))
		if err == nil {
			readTexts(data[area.head:], area.texts)
		} else if unlessAbsent(err) != nil {
			return FRU{}, err
		}
	}
	return f, nil
}

const readFRUData = "Read FRU Data"

// fruBusy is the completion code of a FRU device that somebody else is reading.
const fruBusy = 0x81

// notPresent are the completion codes for no such command, LUN, offset, data or device (IPMI 2.0, table 5-2).
var notPresent = []byte{0xc1, 0xc2, 0xc9, 0xcb, 0xcc}

// unlessAbsent drops an error that says that there is nothing to read. After any other, the serials are unknown (I14).
func unlessAbsent(err error) error {
	if r, refused := errors.AsType[*Refusal](err); refused && slices.Contains(notPresent, r.Code) || errors.Is(err, errDamaged) {
		return nil
	}
	return err
}

func (send BMC) readArea(ctx context.Context, offset int) ([]byte, error) {
	start, err := send.readFRU(ctx, offset, 8)
	if err != nil {
		return nil, err
	}
	if start[0] != 1 || start[1] == 0 {
		return nil, errDamaged
	}
	rest, err := send.readFRU(ctx, offset+8, 8*int(start[1])-8)
	if err != nil {
		return nil, err
	}
	area := slices.Concat(start, rest)
	if !intact(area) {
		return nil, errDamaged
	}
	return area, nil
}

// readFRU reads in pieces that fit into the smallest message that a BMC must take. Some take less,
// and several codes can say so (IPMI 2.0, 34.2), so every rejected read is halved.
func (send BMC) readFRU(ctx context.Context, offset, size int) ([]byte, error) {
	piece := 16
	var all []byte
	for len(all) < size {
		at := offset + len(all)
		piece = min(piece, size-len(all))
		request := []byte{0, byte(at & 0xff), byte(at >> 8 & 0xff), byte(piece & 0xff)}
		data, err := send(ctx, Command{Name: readFRUData, Function: fnStorage, Code: 0x11, Data: request})
		if Rejected(err) && piece > 1 {
			piece /= 2
			continue
		}
		if err != nil {
			return nil, err
		}
		if len(data) < 2 {
			return nil, errDamaged
		}
		all = append(all, data[1:]...)
	}
	return all[:size], nil
}

// intact reports whether a header or an area has version 1 and the sum zero.
func intact(data []byte) bool {
	var sum byte
	for _, b := range data {
		sum += b
	}
	return data[0] == 1 && sum == 0
}

// readTexts decodes the texts of an area in their order. It skips those without a place, and binary ones.
func readTexts(data []byte, into []*string) {
	const end = 0xc1
	for _, place := range into {
		if len(data) == 0 || data[0] == end {
			return
		}
		kind := types.TypeLength(data[0])
		size := 1 + int(kind.Length())
		if size > len(data) {
			return
		}
		if place != nil && kind.TypeCode() != 0 {
			*place = strings.TrimSpace(strings.Map(printable, types.FRUFieldString(kind, data[1:size])))
		}
		data = data[size:]
	}
}

func printable(r rune) rune {
	if r < ' ' || r > '~' {
		return -1
	}
	return r
}
