package unpack

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// format is something that a snapshot may be wrapped in.
type format struct {
	name    string
	matches func(head []byte) bool
	// command unpacks it by hand, and overwrites no snapshot. decompresses means that it also takes a compressed file.
	command      string
	decompresses bool
	// open is nil if only that command can.
	open    func(*Stream, *layer) (io.Reader, error)
	expands bool
}

const ageCommand = "age -d -i KEYFILE -o FILE.unpacked FILE"

func formats() []format {
	return []format{
		// The archive comes first, because it begins with the name of a file, which may be any magic.
		{name: "a tar archive", matches: magicAt(257, "ustar"), command: "tar -xkf FILE", decompresses: true},
		{name: "age", matches: magicAt(0, agekeys.Magic), command: ageCommand, open: openAge},
		{name: "armored age", matches: agekeys.IsArmored, command: ageCommand, open: openArmor},
		{name: "zstd", matches: isZstd, command: "zstd -d -o FILE.unpacked FILE", open: openZstd, expands: true},
		{name: "gzip", matches: magicAt(0, "\x1f\x8b"), command: "gzip -dc FILE > FILE.unpacked", open: openGzip, expands: true},
		{name: "zip", matches: magicAt(0, "PK\x03\x04", "PK\x05\x06"), command: zipCommand, open: openZip, expands: true},
		{name: "another version of age", matches: magicAt(0, "age-encryption.org/v"), command: ageCommand},
		{name: "xz", matches: magicAt(0, "\xfd7zXZ\x00"), command: "xz -dc FILE > FILE.unpacked"},
		{name: "bzip2", matches: magicAt(0, "BZh"), command: "bzip2 -dc FILE > FILE.unpacked"},
		{name: "lz4", matches: magicAt(0, "\x04\x22\x4d\x18"), command: "lz4 -dc FILE > FILE.unpacked"},
		{name: "a 7-Zip archive", matches: magicAt(0, "7z\xbc\xaf\x27\x1c"), command: "7z x FILE"},
		{name: "a RAR archive", matches: magicAt(0, "Rar!\x1a\x07"), command: "unrar x FILE"},
		{name: "an OpenPGP message", matches: isOpenPGP, command: "gpg -o FILE.unpacked -d FILE"},
		{name: "the output of openssl enc", matches: magicAt(0, "Salted__"), command: "openssl enc -d -CIPHER -in FILE -out FILE.unpacked"},
		{name: "a file of sops", matches: isSops, command: "sops decrypt --input-type binary --output FILE.unpacked FILE"},
		{name: "UTF-16 text, as PowerShell's > writes it", matches: magicAt(0, "\xff\xfe", "\xfe\xff"), command: "iconv -f UTF-16 -t UTF-8 FILE > FILE.unpacked"},
	}
}

// recognise returns false for a database, and for what is not known.
func recognise(head []byte) (format, bool) {
	if !etcdsnapshot.IsDatabase(head) {
		for _, f := range formats() {
			if f.matches(head) {
				return f, true
			}
		}
	}
	return format{}, false
}

func magicAt(offset int, magics ...string) func([]byte) bool {
	return func(head []byte) bool {
		return slices.ContainsFunc(magics, func(magic string) bool { return bytes.HasPrefix(head[min(offset, len(head)):], []byte(magic)) })
	}
}

// isZstd also accepts a skippable frame, with which pzstd begins (RFC 8878, 3.1.2).
func isZstd(head []byte) bool {
	return magicAt(0, "\x28\xb5\x2f\xfd")(head) || magicAt(1, "\x2a\x4d\x18")(head) && head[0]&0xf0 == 0x50
}

// isOpenPGP looks for the packet with the session key, and for its version (RFC 9580, 4.2, 5.1 and 5.3).
func isOpenPGP(head []byte) bool {
	if len(head) < 4 {
		return false
	}
	version := head[2]
	if head[0] == 0x85 || head[0] == 0xc1 && head[1] >= 192 { // the length has two bytes
		version = head[3]
	}
	return slices.Contains([]byte{0x84, 0x85, 0x8c, 0xc1, 0xc3}, head[0]) && version >= 3 && version <= 6 || magicAt(0, "-----BEGIN PGP MESSAGE")(head)
}

func isSops(head []byte) bool {
	return magicAt(0, "{")(head) && bytes.Contains(head[:min(len(head), 64)], []byte(`"ENC[AES256_GCM,`))
}

func openAge(s *Stream, from *layer) (io.Reader, error) {
	head, _ := from.head() // Open has checked it
	// age would collect an endless header in memory.
	if _, err := age.ExtractHeader(bytes.NewReader(head)); err != nil {
		return nil, err
	}
	plain, err := age.Decrypt(from, s.keys)
	wrong, is := errors.AsType[*age.NoIdentityMatchError](err)
	switch {
	case !is:
		return plain, err
	case slices.Contains(wrong.StanzaTypes, "scrypt"):
		return nil, fmt.Errorf("%w: it is encrypted with a passphrase, which the command asks for in a terminal", ErrWrongKey)
	}
	if underived, is := errors.AsType[*agekeys.UnderivedError](errors.Join(wrong.Errors...)); is {
		return nil, fmt.Errorf("%w: %w", ErrWrongKey, underived.Cause)
	}
	return nil, fmt.Errorf("%w: pass the %s to which it is encrypted with --identity FILE", ErrWrongKey, describeKeys(wrong.StanzaTypes))
}

func describeKeys(stanzaTypes []string) string {
	known := map[string]string{"X25519": "age key", "mlkem768x25519": "post-quantum age key", "ssh-ed25519": "SSH ed25519 key", "ssh-rsa": "SSH RSA key"}
	var kinds []string
	for _, t := range stanzaTypes {
		if kind := known[t]; kind != "" {
			kinds = append(kinds, kind)
		} else if !strings.HasSuffix(t, "-grease") { // rage adds such a stanza, which is no recipient
			kinds = append(kinds, "plugin identity")
		}
	}
	if len(kinds) == 0 {
		return "key"
	}
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(kinds))), " or ")
}

func openArmor(_ *Stream, from *layer) (io.Reader, error) { return agekeys.Dearmor(from), nil }

func openGzip(_ *Stream, from *layer) (io.Reader, error) { return gzip.NewReader(from) }

// maxWindow is the memory that `zstd -d` allows without a flag.
const maxWindow = 128 << 20

func openZstd(s *Stream, from *layer) (io.Reader, error) {
	decoder, err := zstd.NewReader(from, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, decoder.IOReadCloser())
	return readerFunc(func(p []byte) (int, error) {
		n, err := decoder.Read(p)
		switch {
		case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
			err = unsupported("its zstd layer needs more than 128 MiB of memory", "zstd -d --long=31 -o FILE.unpacked FILE")
		case errors.Is(err, zstd.ErrUnknownDictionary):
			err = unsupported("its zstd layer needs a dictionary", "zstd -d -D DICTIONARY -o FILE.unpacked FILE")
		}
		return n, err
	}), nil
}
