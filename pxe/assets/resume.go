package assets

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/internal/wording"
)

// originSuffix marks the file beside a partial file that says where the part comes from.
const originSuffix = ".origin"

// origin shows whether the rest of an interrupted download still belongs to its beginning.
type origin struct {
	URL  string `json:"url"`
	ETag string `json:"etag"` // a strong ETag with its quotes
	Size int64  `json:"size"` // of the whole file, in bytes

	// Boot identifies the boot of this host during which the part was written. Synced is how much
	// of it was synced to the disk. After a power cut, only that much is certain, because the rest
	// may be zeros, and there is no hash to check it.
	Boot   string `json:"boot"`
	Synced int64  `json:"synced"`
}

// download is a partial file. If the server sent a strong ETag, the file is kept after an
// interrupted transfer and after the end of this process, so that the download can be resumed (RFC
// 9110 13.1.5).
type download struct {
	*partial
	from   origin // zero if it cannot be resumed
	offset int64  // bytes that exist already
	shared bool   // another process writes the same file, so this one has another name
}

// openDownload opens the partial file, or makes a new one, and locks it.
func openDownload(final, url string) (*download, error) {
	name := filepath.Join(filepath.Dir(final), partialPrefix+filepath.Base(final))
	if err := os.MkdirAll(filepath.Dir(final), 0o755); err != nil {
		return nil, diskError(err)
	}
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, diskError(err)
	}
	if !lockFile(f) {
		_ = f.Close() // another process uses it; nothing was written
		p, err := createPartial(final)
		if err != nil {
			return nil, err
		}
		return &download{partial: p, shared: true}, nil
	}
	d := &download{partial: &partial{File: f, final: final}}
	if from, size := readOrigin(f); from.URL == url && from.ETag != "" && size > 0 && size < from.Size {
		if err := f.Truncate(size); err != nil {
			return nil, diskError(err)
		}
		d.from, d.offset = from, size
		return d, nil
	}
	return d, d.restart(origin{})
}

// bootID identifies the current boot of this host, or is "" if the kernel does not tell.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}

// lockFile locks the file for this process. Then it checks that the name still belongs to this
// file, because the previous holder may have moved the file into place.
func lockFile(f *os.File) bool {
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return false
	}
	opened, err := f.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(f.Name())
	return err == nil && os.SameFile(opened, named)
}

// readOrigin reads the file beside a partial file, and returns how many bytes of the part are
// certain. Without a valid origin, this is 0.
func readOrigin(f *os.File) (origin, int64) {
	var from origin
	text, err := os.ReadFile(f.Name() + originSuffix)
	if err != nil || json.Unmarshal(text, &from) != nil {
		return origin{}, 0
	}
	stat, err := f.Stat()
	if err != nil {
		return origin{}, 0
	}
	size := stat.Size()
	if boot := bootID(); boot == "" || boot != from.Boot {
		size = min(size, from.Synced)
	}
	return from, size
}

// restart discards the content and notes where the new one comes from.
func (d *download) restart(from origin) error {
	d.offset, d.from = 0, origin{}
	if err := d.Truncate(0); err != nil {
		return diskError(err)
	}
	if _, err := d.Seek(0, io.SeekStart); err != nil {
		return diskError(err)
	}
	if from.ETag == "" || d.shared {
		_ = os.Remove(d.Name() + originSuffix) // usually it does not exist
		return nil
	}
	from.Boot, from.Synced = bootID(), 0
	if err := d.note(from); err != nil {
		return diskError(err)
	}
	d.from = from
	return nil
}

func (d *download) note(from origin) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return os.WriteFile(d.Name()+originSuffix, text, 0o600)
}

// leave ends the work on the file. It keeps the file if the download can be resumed, and removes it
// otherwise. After commit, it only removes the origin.
func (d *download) leave() {
	stat, err := d.Stat() // fails after commit, which has closed the file
	if err == nil && d.from.ETag != "" && stat.Size() > 0 && stat.Size() < d.from.Size {
		if d.Sync() == nil {
			d.from.Synced = stat.Size()
			_ = d.note(d.from) // without it, less can be used after a power cut
		}
		_ = d.Close()
		return
	}
	d.drop()
}

// drop removes the partial file and its origin. After commit, it only removes the origin.
func (d *download) drop() {
	_ = os.Remove(d.Name() + originSuffix) // usually it does not exist
	d.discard()
}

// ask adds the headers that resume the last transfer.
func (d *download) ask(header http.Header) {
	header.Del("Range")
	header.Del("If-Range")
	if d.offset > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
		header.Set("If-Range", d.from.ETag)
	}
}

// accept checks the server's answer and prepares the file for its body. It returns false if the
// rest is unavailable and the whole file must be requested.
func (d *download) accept(resp *http.Response, url string) (bool, error) {
	if d.offset > 0 {
		switch resp.StatusCode {
		case http.StatusPartialContent:
			if !d.continues(resp) {
				return false, d.restart(origin{})
			}
			_, err := d.Seek(0, io.SeekEnd)
			return true, err
		case http.StatusRequestedRangeNotSatisfiable:
			return false, d.restart(origin{})
		case http.StatusOK: // it does not support ranges, or the file has changed
		default:
			return true, nil // an error; the existing part may still be useful
		}
	}
	if resp.StatusCode != http.StatusOK {
		return true, nil
	}
	from := origin{URL: url, ETag: strong(resp.Header.Get("ETag")), Size: resp.ContentLength}
	if from.Size <= 0 {
		from = origin{}
	}
	return true, d.restart(from)
}

// continues reports whether a 206 is the rest of this file. Some servers and caches ignore
// If-Range, so the ETag must be present and the same.
func (d *download) continues(resp *http.Response) bool {
	first, total, err := contentRange(resp.Header.Get("Content-Range"))
	return err == nil && first == d.offset && total == d.from.Size &&
		resp.Header.Get("ETag") == d.from.ETag &&
		(resp.ContentLength < 0 || resp.ContentLength == total-first)
}

// contentRange reads "bytes FIRST-LAST/TOTAL" for a range up to the end of the file.
func contentRange(text string) (first, total int64, err error) {
	text, ok := strings.CutPrefix(text, "bytes ")
	span, size, ok2 := strings.Cut(text, "/")
	from, to, ok3 := strings.Cut(span, "-")
	if !ok || !ok2 || !ok3 {
		return 0, 0, fmt.Errorf("Content-Range %q is not of the form bytes 1-2/3", wording.Excerpt(text))
	}
	var last int64
	var errs [3]error
	first, errs[0] = strconv.ParseInt(from, 10, 64)
	last, errs[1] = strconv.ParseInt(to, 10, 64)
	total, errs[2] = strconv.ParseInt(size, 10, 64)
	if err := errors.Join(errs[:]...); err != nil {
		return 0, 0, err
	}
	if first < 0 || last != total-1 || first > last {
		return 0, 0, fmt.Errorf("Content-Range %q does not go to the end", wording.Excerpt(text))
	}
	return first, total, nil
}

// strong returns the ETag if it is a strong one, or "".
func strong(etag string) string {
	if len(etag) > 2 && len(etag) < 1024 && etag[0] == '"' && etag[len(etag)-1] == '"' {
		return etag
	}
	return ""
}
