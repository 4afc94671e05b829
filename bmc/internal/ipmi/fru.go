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

// Absent reports whether the BMC has answered that it does not have something. Silence and a busy
// BMC say nothing about that.
func Absent(err error) bool {
	r, refused := errors.AsType[*Refusal](err)
	return refused && !r.Busy() && !r.Forbidden() && r.Code != fruBusy || errors.Is(err, errDamaged)
}

// fruBusy is the completion code of a FRU device that somebody else is reading.
const fruBusy = 0x81

func unlessAbsent(err error) error {
	if Absent(err) {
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

// readFRU reads in pieces that fit into the smallest message that a BMC must take.
func (send BMC) readFRU(ctx context.Context, offset, size int) ([]byte, error) {
	const piece = 16
	var all []byte
	for len(all) < size {
		at := offset + len(all)
		request := []byte{0, byte(at & 0xff), byte(at >> 8 & 0xff), byte(min(piece, size-len(all)) & 0xff)}
		data, err := send(ctx, Command{Name: "Read FRU Data", Function: fnStorage, Code: 0x11, Data: request})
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
