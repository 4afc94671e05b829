package talos

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"unicode/utf16"

	"google.golang.org/grpc/status"
)

const (
	// defaultEntryPath is the EFI variable of systemd-boot with the entry that boots next.
	defaultEntryPath = "/sys/firmware/efi/efivars/LoaderEntryDefault-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
	// efiAttributeBytes come before the value of each variable in efivarfs.
	efiAttributeBytes = 4
	// longestEntry is longer than the variable with the longest file name of FAT, in bytes.
	longestEntry = 1024
)

// readDefaultEntry only fails if the connection does. A firmware that does not return the variable must not make the
// other details unknown.
func (d *Details) readDefaultEntry(ctx context.Context, c *session) error {
	data, err := readFile(ctx, c, defaultEntryPath, longestEntry)
	switch {
	case isMissingFile(err):
	case lost[status.Code(err)]:
		return fmt.Errorf("reading the default boot entry: %w", err)
	case err != nil, len(data) <= efiAttributeBytes, len(data)%2 != 0: // Talos ends the stream without an error if a read fails
		d.DefaultEntryUnreadable = true
	default:
		units := make([]uint16, 0, len(data)/2)
		for i := efiAttributeBytes; i < len(data); i += 2 {
			units = append(units, binary.LittleEndian.Uint16(data[i:]))
		}
		d.DefaultEntry = strings.TrimRight(string(utf16.Decode(units)), "\x00")
	}
	return nil
}

// readBootEntries cannot fail, because only a warning depends on them.
func (r *Running) readBootEntries(ctx context.Context, c *session) {
	var d Details
	if r.Container || d.readDefaultEntry(ctx, c) != nil || d.DefaultEntry == "" || d.readBootedEntry(ctx, c) != nil {
		return
	}
	r.BootedEntry, r.DefaultEntry = d.BootedEntry, d.DefaultEntry
}
