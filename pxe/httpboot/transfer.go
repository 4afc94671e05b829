package httpboot

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/netip"
	"os"
	"time"
)

// Transfer reports a finished request for a file.
type Transfer struct {
	// Source is the machine's address.
	Source netip.Addr
	// Name is the file in the URL: an iPXE binary, or schematic/version/name of a boot file.
	Name string
	// Method is GET or HEAD; a HEAD has no body.
	Method string
	// Status is the HTTP status: 200, 206 for a range, 304, or an error.
	Status int
	// Bytes is how much was handed to the network, and Size is the size of the file.
	Bytes, Size int64
	// Duration is the time from the request to the last byte.
	Duration time.Duration
	// Err says why the transfer ended early, or is nil.
	Err error
}

// Progress reports a running transfer.
type Progress struct {
	// Source and Name are as in Transfer.
	Source netip.Addr
	Name   string
	// Bytes is how much was handed to the network so far, and Size is the size of the file. For a
	// range, Bytes begins at its start.
	Bytes, Size int64
}

// progressInterval is the shortest time between two reports for one transfer.
const progressInterval = time.Second

// chunk is how many bytes the kernel gets at a time. Between two chunks, the clock is checked.
const chunk = 1 << 20

// leastProgress is how many bytes a machine must take within the stall timeout. With less, a kernel
// would never arrive, and the connection would only block others.
const leastProgress = 64 << 10

// response counts the bytes and gives up on a client that takes nothing. It implements
// io.ReaderFrom, because net/http would otherwise copy every byte through user space instead of
// using sendfile (caddy#4731).
type response struct {
	http.ResponseWriter
	ctl    *http.ResponseController
	stall  time.Duration
	status int
	sent   int64
	last   time.Time // when something was last handed to the network
	err    error

	progress func(sent int64) // may be nil
	reported time.Time
}

var _ io.ReaderFrom = (*response)(nil)

func newResponse(w http.ResponseWriter, stall time.Duration) *response {
	r := &response{ResponseWriter: w, ctl: http.NewResponseController(w), stall: stall, reported: time.Now()}
	// This also covers small answers, which net/http sends after the handler has returned.
	r.extend()
	return r
}

// extend gives the client a new period to take something. The deadline is never cleared, because
// the next request on the connection sets its own.
func (w *response) extend() {
	_ = w.ctl.SetWriteDeadline(time.Now().Add(w.stall)) // only a writer in a unit test has no deadlines
}

// Unwrap lets http.ResponseController reach the connection.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *response) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
	w.last = time.Now()
}

func (w *response) Write(p []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	w.extend()
	n, err := w.ResponseWriter.Write(p)
	w.sent, w.last = w.sent+int64(n), time.Now()
	w.fail(err)
	w.report()
	return n, err
}

// report reports the progress if it is time to.
func (w *response) report() {
	if w.progress == nil {
		return
	}
	if now := time.Now(); now.Sub(w.reported) >= progressInterval {
		w.reported = now
		w.progress(w.sent)
	}
}

// ReadFrom sends src in chunks with the connection's own ReadFrom. io.CopyN has wrapped src in a
// LimitedReader, which is removed here. The net package finds the file behind one LimitedReader,
// but not behind two.
func (w *response) ReadFrom(src io.Reader) (int64, error) {
	out, ok := w.ResponseWriter.(io.ReaderFrom)
	if !ok {
		return io.Copy(struct{ io.Writer }{w}, src)
	}
	if w.status == 0 {
		w.status = http.StatusOK
	}
	left := int64(math.MaxInt64)
	limited, _ := src.(*io.LimitedReader)
	if limited != nil {
		src, left = limited.R, limited.N
	}
	var total int64
	for left > 0 {
		part := &io.LimitedReader{R: src, N: min(left, chunk)}
		want := part.N
		w.extend()
		n, err := out.ReadFrom(part)
		total, left, w.sent, w.last = total+n, left-n, w.sent+n, time.Now()
		if limited != nil {
			limited.N = left
		}
		w.report()
		if n >= leastProgress && errors.Is(err, os.ErrDeadlineExceeded) {
			continue // slow, but not stalled
		}
		if err != nil {
			w.fail(err)
			return total, err
		}
		if n < want {
			break // end of src
		}
	}
	return total, nil
}

func (w *response) fail(err error) {
	switch {
	case err == nil || w.err != nil:
	case errors.Is(err, os.ErrDeadlineExceeded):
		w.err = fmt.Errorf("the transfer stalled for %v", w.stall)
	default:
		w.err = err
	}
}
