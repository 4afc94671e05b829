package agekeys

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"filippo.io/age/armor"
)

// Magic begins every binary age file.
const Magic = "age-encryption.org/v1"

// blank is what editors and shells put before a text: white space and a byte order mark.
const blank = " \t\r\n\ufeff"

// IsArmored reports whether the first bytes of a file are those of `age --armor`.
func IsArmored(head []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(head, blank), []byte(armor.Header))
}

// Dearmor returns the binary form of an armored age file.
func Dearmor(from io.Reader) io.Reader {
	buffered := bufio.NewReader(from)
	head, _ := buffered.Peek(buffered.Size())                             // Read meets the error again
	_, _ = buffered.Discard(len(head) - len(bytes.TrimLeft(head, blank))) // they are in the buffer
	return armor.NewReader(&shortLines{from: buffered})
}

// maxLine is far more than the 64 columns of the armor.
const maxLine = 64 << 10

// shortLines fails at an endless line, which age would collect in memory.
type shortLines struct {
	from   io.Reader
	length int
}

func (s *shortLines) Read(p []byte) (int, error) {
	if s.length > maxLine {
		return 0, errors.New("a line is too long")
	}
	n, err := s.from.Read(p)
	if s.length += n; bytes.IndexByte(p[:n], '\n') >= 0 {
		s.length = 0
	}
	return n, err
}
