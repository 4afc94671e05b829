package assets

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// fetch downloads the file from the factory, and repeats attempts that may succeed later. It
// returns the size in bytes.
func (c *Cache) fetch(ctx context.Context, ref Ref) (int64, error) {
	url := c.URL(ref)
	start := time.Now()
	retry := backoff{delays: wait.Backoff{Duration: c.opts.RetryDelay, Factor: 2, Steps: c.opts.Attempts}}
	for attempt := 1; ; attempt++ {
		info, err := c.attempt(ctx, ref, url)
		if errors.As(err, new(notFoundError)) {
			if info, err = c.attemptRegistered(ctx, ref, url, err); err == nil {
				c.log.Info("the schematic is now registered with the factory", "ref", ref.String())
			}
		}
		if err == nil {
			c.log.Info("fetched a boot file", "ref", ref.String(), "bytes", info.Size, "sha256", info.SHA256, "took", time.Since(start).Round(time.Millisecond))
			return info.Size, nil
		}
		err = fmt.Errorf("fetch %s from %s: %w", ref.brief(), url, err)
		delay, again := retry.next(err)
		if ctx.Err() != nil || !again {
			if errors.As(err, new(notFoundError)) {
				err = withBroken(ctx, c.opts.Client, c.opts.Factory, ref.Version, err)
			}
			return 0, err
		}
		c.log.Warn("fetching a boot file failed, retrying", "ref", ref.String(), "attempt", attempt, "in", delay, "err", err)
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return 0, err
		}
	}
}

// backoff decides when a failed fetch is repeated.
type backoff struct {
	delays    wait.Backoff // its steps are the attempts that are left
	postponed time.Duration
}

// next returns the wait before another attempt. One that the server has postponed does not count.
func (b *backoff) next(err error) (delay time.Duration, again bool) {
	if p, ok := errors.AsType[postponedError](err); ok {
		b.postponed += p.wait
		return p.wait, b.postponed <= maxPostponed
	}
	delay = b.delays.Step()
	return delay, b.delays.Steps > 0 && mayPass(err)
}

// URL is the address of the file at the factory.
func (c *Cache) URL(ref Ref) string { return c.opts.Factory + "/image/" + ref.String() }

// attempt downloads the file once, or the missing part of it. Only a complete file reaches the
// cache.
func (c *Cache) attempt(ctx context.Context, ref Ref, url string) (Info, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	out, err := openDownload(ref.path(c.opts.Dir), url)
	if err != nil {
		return Info{}, err
	}
	defer out.leave()
	resp, err := c.request(ctx, out, url)
	if err != nil {
		return Info{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	size := resp.ContentLength
	if size >= 0 {
		size += out.offset
	}
	allowed, release, err := c.reserve(out, size)
	if err != nil {
		return Info{}, err
	}
	defer release()

	watched := watch(resp.Body, c.opts.StallTimeout, cancel)
	defer watched.stop()
	info, err := c.receive(ctx, ref, out, watched, transfer{size: size, allowed: allowed})
	if err != nil {
		return Info{}, err
	}
	return info, c.store(ref, out.partial, info)
}

// request asks for the file, or for its missing part. If the server does not support ranges or the
// file has changed, it asks for the whole file.
func (c *Cache) request(ctx context.Context, out *download, url string) (*http.Response, error) {
	for {
		header := http.Header{}
		out.ask(header)
		resp, err := get(ctx, c.opts.Client, url, header)
		if err != nil {
			return nil, err
		}
		resumed := out.offset
		usable, err := out.accept(resp, url)
		if err == nil && usable {
			err = checkResponse(resp, out.offset > 0)
		}
		if err == nil && usable {
			if out.offset > 0 {
				c.log.Info("resuming an interrupted download", "url", url, "from", out.offset, "of", out.from.Size)
			}
			return resp, nil
		}
		_ = resp.Body.Close()
		if err != nil {
			return nil, err
		}
		c.log.Info("an interrupted download cannot be resumed, fetching the whole file", "url", url, "had", resumed)
	}
}

// transfer is what is known about a body before it arrives.
type transfer struct {
	size    int64 // of the whole file; -1 if the server did not say
	allowed int64 // how large the file may become
}

// receive writes the body to the disk. It checks that the body is complete, and that it is not a
// web page.
func (c *Cache) receive(ctx context.Context, ref Ref, out *download, body io.Reader, tr transfer) (Info, error) {
	progress := c.progress(ref, tr.size)
	hash := sha256.New()
	var head prefix
	sums := io.MultiWriter(hash, &head, progress)
	if err := reread(ctx, out, sums); err != nil {
		return Info{}, err
	}
	disk := &diskWriter{f: out.partial, left: tr.allowed - out.offset}
	n, err := io.Copy(io.MultiWriter(disk, sums), body)
	size := out.offset + n
	switch {
	case errors.As(err, new(localError)):
		return Info{}, err
	case err != nil && ctx.Err() != nil:
		// The cause says more than "context canceled".
		return Info{}, transientError{fmt.Errorf("after %d of %d bytes: %w", size, tr.size, context.Cause(ctx))}
	case err != nil:
		return Info{}, transientError{fmt.Errorf("after %d of %d bytes: %w; the factory or a proxy interrupted the transfer, check the uplink", size, tr.size, err)}
	case tr.size >= 0 && size != tr.size:
		return Info{}, transientError{fmt.Errorf("got %d bytes, Content-Length says %d; check the uplink", size, tr.size)}
	case size == 0:
		return Info{}, errors.New("the response is empty; open the URL in a browser to see what the factory says")
	}
	if kind := head.page(); kind != "" {
		out.from = origin{} // the download cannot be resumed
		return Info{}, notAFile(kind)
	}
	progress.finish(size)
	return Info{Size: size, SHA256: hex.EncodeToString(hash.Sum(nil))}, nil
}

// reread hashes the part that an earlier transfer left. Afterwards, the file is positioned at its
// end.
func reread(ctx context.Context, out *download, sums io.Writer) error {
	if out.offset == 0 {
		return nil
	}
	n, err := io.Copy(sums, reading{ctx, io.NewSectionReader(out, 0, out.offset)})
	if err == nil && n != out.offset {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return diskError(fmt.Errorf("read the first part of a broken download: %w", err))
	}
	return nil
}

// store moves the complete file into place. It counts as verified, because the hash was computed
// from the bytes that were written.
func (c *Cache) store(ref Ref, out *partial, info Info) error {
	if before, err := readRecord(out.final + recordSuffix); err == nil && before != info.SHA256 {
		c.log.Warn("a boot file differs from the one previously cached under the same name", "ref", ref.String(), "before", before, "now", info.SHA256)
	}
	if err := writeRecord(out.final, info.SHA256); err != nil {
		return err
	}
	if err := c.keep(out, info); err != nil {
		return err
	}
	stat, err := os.Stat(out.final)
	if err != nil {
		return diskError(err)
	}
	if stat.Size() != info.Size {
		return fmt.Errorf("%s has %d bytes on disk, %d were written; check the disk", out.final, stat.Size(), info.Size)
	}
	c.remember(ref, info, stat)
	return nil
}

// diskWriter distinguishes a full disk from a broken connection inside of io.Copy. It also limits a
// file whose size is unknown.
type diskWriter struct {
	f    *partial
	left int64
}

func (w *diskWriter) Write(p []byte) (int, error) {
	if w.left -= int64(len(p)); w.left < 0 {
		return 0, diskError(fmt.Errorf("the file is larger than the space left by assets.quota and the disk: %w", syscall.ENOSPC))
	}
	n, err := w.f.Write(p)
	if err != nil {
		return n, diskError(err)
	}
	return n, nil
}
