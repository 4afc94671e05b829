package ipmi

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func summed(data ...byte) []byte {
	var sum byte
	for _, b := range data {
		sum += b
	}
	return append(data, -sum)
}

// image has a chassis serial in six-bit code ("IPMI", the example of the definition, 13.3), a board
// serial with a blank, and a multi-record area that is not there.
func image() []byte {
	return slices.Concat(
		summed(1, 0, 1, 3, 0, 200, 0),
		summed(1, 2, 0x17, 0xc0, 0x83, 0x29, 0xdc, 0xa6, 0xc1, 0, 0, 0, 0, 0, 0),
		summed(1, 2, 0, 0, 0, 0, 0xc0, 0xc0, 0xc4, 'Z', 'M', '1', ' ', 0xc1, 0),
	)
}

func holding(image []byte) BMC {
	return func(_ context.Context, c Command) ([]byte, error) {
		at := int(c.Data[1]) | int(c.Data[2])<<8
		if at >= len(image) {
			return nil, &Refusal{Code: 0xc9}
		}
		return append([]byte{0}, image[at:min(len(image), at+int(c.Data[3]))]...), nil
	}
}

func TestADamagedPartOfTheFRULosesOnlyItsOwnValues(t *testing.T) {
	flipped := image()
	flipped[13]++
	for name, tc := range map[string]struct {
		image []byte
		want  FRU
	}{
		"whole":          {image(), FRU{ChassisSerial: "IPMI", BoardSerial: "ZM1"}},
		"wrong checksum": {flipped, FRU{BoardSerial: "ZM1"}},
		"cut off":        {image()[:36], FRU{ChassisSerial: "IPMI"}},
		"erased":         {slices.Repeat([]byte{0xff}, 64), FRU{}},
		"none":           {nil, FRU{}},
	} {
		if got, err := holding(tc.image).FRU(t.Context()); err != nil || got != tc.want {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestI14AFRUThatCannotBeReadIsNotEmpty(t *testing.T) {
	for _, want := range []error{ErrNoAnswer, &Refusal{Code: 0xc0}, &Refusal{Command: readFRUData, Code: fruBusy}, &Refusal{Code: 0xca}, &Refusal{Code: 0xff}} {
		send := BMC(func(context.Context, Command) ([]byte, error) { return nil, want })
		if _, err := send.FRU(t.Context()); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestTheGUIDIsReadInEachByteOrder(t *testing.T) {
	const want = "7a1e0001-0002-4003-8000-0cc47a000001"
	for name, sent := range map[string]string{
		"SMBIOS":   "\x01\x00\x1e\x7a\x02\x00\x03\x40\x80\x00\x0c\xc4\x7a\x00\x00\x01",
		"RFC 4122": "\x7a\x1e\x00\x01\x00\x02\x40\x03\x80\x00\x0c\xc4\x7a\x00\x00\x01",
		"IPMI":     "\x01\x00\x00\x7a\xc4\x0c\x00\x80\x03\x40\x02\x00\x01\x00\x1e\x7a",
	} {
		send := BMC(func(context.Context, Command) ([]byte, error) { return []byte(sent), nil })
		if got, err := send.GUID(t.Context()); err != nil || got != want {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func FuzzFRU(f *testing.F) {
	f.Add(image())
	f.Fuzz(func(t *testing.T, image []byte) {
		if _, err := holding(image).FRU(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
