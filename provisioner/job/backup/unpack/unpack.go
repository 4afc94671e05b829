// Package unpack removes the encryption and the compression around an etcd snapshot. It recognises each layer by its first bytes,
// and never by a file name. No plaintext reaches the disk.
package unpack

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"

	"filippo.io/age"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

const (
	// maxLayers allows for an archive of an armored, encrypted and compressed file, twice over.
	maxLayers = 8
	// maxSize is twice the largest quota that etcd supports (server/storage/quota.go, MaxQuotaBytes).
	maxSize = 16 << 30
	// headSize is what a layer can look ahead. An age header with hundreds of post-quantum recipients fits.
	headSize = 1 << 20
)

var (
	// ErrWrongKey means that no identity can decrypt a layer.
	ErrWrongKey = errors.New("no age identity matches the snapshot's recipients")
	// ErrUnsupported is wrapped if a file may be intact, but must be unpacked by another program.
	ErrUnsupported = errors.New("unpack it first")
)

type unsupportedError struct{ what, command string }

func unsupported(what, command string) error { return unsupportedError{what, command} }

func (e unsupportedError) Error() string {
	return fmt.Sprintf("%s: %v with `%s`, and pass the result with --snapshot", e.what, ErrUnsupported, e.command)
}

func (unsupportedError) Unwrap() error { return ErrUnsupported }

var placeholder = regexp.MustCompile(`\bFILE\b`)

// WithPath puts the path of a file into the command of an ErrUnsupported. It returns other errors as they are.
func WithPath(err error, path string) error {
	if e, is := errors.AsType[unsupportedError](err); is {
		return unsupported(e.what, placeholder.ReplaceAllLiteralString(e.command, wording.Command(path)))
	}
	return err
}

// Stream is the content of a file's innermost layer.
type Stream struct {
	*layer
	keys    age.Identity
	maxSize int64
	closers []io.Closer
	// outermost is the format of the stored file, once a layer has been entered.
	outermost format
}

// Open recognises the layers of a file. Damage further on is an error of Read, which wraps etcdsnapshot.ErrDamaged. Close does
// not close stored.
func Open(stored io.Reader, keys age.Identity) (*Stream, error) { return open(stored, keys, maxSize) }

func open(stored io.Reader, keys age.Identity, maxSize int64) (*Stream, error) {
	s := &Stream{layer: newLayer(stored, nil), keys: keys, maxSize: maxSize}
	s.file, _ = stored.(file)
	for depth := 0; ; depth++ {
		head, err := s.head()
		if err == nil {
			f, known := recognise(head)
			if !known {
				return s, nil
			}
			err = s.enter(f, depth)
		}
		if err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
}

// enter makes the content of the current layer the next one.
func (s *Stream) enter(f format, depth int) error {
	if depth == 0 {
		s.outermost = f
	}
	if f.open == nil { // a command only gets at the outermost layer
		command := s.outermost.command
		if depth == 1 && f.decompresses && s.outermost.expands && s.outermost.command != zipCommand {
			command = f.command
		}
		return unsupported("it is, or contains, "+f.name, command)
	}
	if depth == maxLayers {
		return unsupported(fmt.Sprintf("it has more than %d layers, and the next one is %s", maxLayers, f.name), s.outermost.command)
	}
	outer := s.layer
	explain := func(err error) error {
		switch {
		case outer.failure != nil: // also that of a disk or a network, which says nothing about the file
			return outer.failure
		case errors.Is(err, ErrWrongKey), errors.Is(err, ErrUnsupported), errors.Is(err, errSpool):
			return err
		}
		return fmt.Errorf("%w: its %s layer cannot be decoded", etcdsnapshot.ErrDamaged, f.name) // a decoder may quote content (I9)
	}
	content, err := f.open(s, outer)
	if err != nil {
		return explain(err)
	}
	if f.expands {
		content = &limited{content, s.maxSize, unsupported(fmt.Sprintf("its %s layer expands to more than %d GiB", f.name, s.maxSize>>30), f.command)}
	}
	s.layer = newLayer(content, explain)
	return nil
}

// Close releases the decoders.
func (s *Stream) Close() (err error) {
	for _, c := range slices.Backward(s.closers) {
		err = errors.Join(err, c.Close())
	}
	return err
}

// layer is a stream that remembers why it has failed, so that the decoder above it is not blamed.
type layer struct {
	*bufio.Reader
	failure error
	// file is set if the layer is a file on a disk.
	file file
}

// newLayer passes each error through explain, which may be nil.
func newLayer(from io.Reader, explain func(error) error) *layer {
	l := &layer{}
	l.Reader = bufio.NewReaderSize(readerFunc(func(p []byte) (int, error) {
		if l.failure != nil {
			return 0, l.failure
		}
		n, err := from.Read(p)
		if err == nil || err == io.EOF { // a wrapped EOF is a truncation
			return n, err
		}
		if l.failure = err; explain != nil {
			l.failure = explain(err)
		}
		return n, l.failure
	}), headSize)
	return l
}

// head returns the first bytes.
func (l *layer) head() ([]byte, error) {
	head, _ := l.Peek(headSize) // a short file is no failure
	return head, l.failure
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// limited fails with exceeded if there is more than left.
type limited struct {
	from     io.Reader
	left     int64
	exceeded error
}

func (l *limited) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	if l.left -= int64(n); l.left < 0 {
		return 0, l.exceeded
	}
	return n, err
}
