package input

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// pipeTimeout leaves a person the time to unlock a password manager.
const pipeTimeout = time.Minute

// ReadBytes returns a file as it is stored, for a digest or a copy. The error is an *Error.
func (k Kind) ReadBytes(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, unreadable(path, err)
	case info.IsDir() || !info.Mode().IsRegular() && !k.pipe:
		return nil, &Error{File: path, Problem: "is not a regular file", Hint: "specify the path of the file itself", Cause: ErrNotRegular}
	}
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0) //nolint:gosec // the user names it; opening a pipe would block without the flag
	if err != nil {
		return nil, unreadable(path, err)
	}
	defer func() { _ = f.Close() }()
	if info.Mode().IsRegular() {
		return k.ReadFrom(path, f)
	}
	return k.ReadFrom(path, pipe{f, time.Now().Add(pipeTimeout)})
}

// ReadFrom is ReadBytes for a file that the caller has opened.
func (k Kind) ReadFrom(name string, r io.Reader) ([]byte, error) {
	stored, err := io.ReadAll(io.LimitReader(r, int64(k.size)+1))
	switch {
	case err != nil:
		return nil, unreadable(name, err)
	case len(stored) > k.size:
		return nil, &Error{File: name, Problem: fmt.Sprintf("is larger than %d MiB", k.size>>20), Hint: "specify the path of a smaller file", Cause: ErrTooLarge}
	}
	return stored, nil
}

const cannotBeRead = "cannot be read: "

func unreadable(name string, err error) error {
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err
	}
	return &Error{File: name, Problem: cannotBeRead + err.Error(), Cause: err}
}

// pipe waits for each read with poll, which unlike a deadline also waits for the first writer of a FIFO.
type pipe struct {
	file *os.File
	end  time.Time
}

func (p pipe) Read(b []byte) (int, error) {
	for {
		wait := max(0, time.Until(p.end).Milliseconds())
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(p.file.Fd()), Events: unix.POLLIN}}, int(wait)) //nolint:gosec // a descriptor fits
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return 0, err
		case ready == 0:
			return 0, fmt.Errorf("it is a pipe, and its writer did not finish within %v", pipeTimeout)
		default:
			return p.file.Read(b)
		}
	}
}

// PlainCopy checks a file for a library that only takes a path, and reads UTF-8 with LF or CRLF. It returns the path
// itself if that will do, or else that of a temporary copy.
func (k Kind) PlainCopy(path string) (plain string, remove func(), err error) {
	k.pipe = false // the library reads it again
	stored, err := k.ReadBytes(path)
	if err != nil {
		return "", nil, err
	}
	text, err := k.Decode(path, stored)
	if err != nil || isPlain(stored) {
		return path, func() {}, err
	}
	f, err := os.CreateTemp("", "provision-*")
	if err == nil {
		remove = func() { _ = os.Remove(f.Name()) }
		_, err = f.Write(text.Data)
		if err = errors.Join(err, f.Close()); err == nil {
			return f.Name(), remove, nil
		}
		remove()
	}
	return "", nil, text.errorAt(0, ErrNotText, "has another encoding, and no converted copy can be written", "save it as UTF-8 without a BOM")
}
