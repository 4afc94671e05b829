package assets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// DefaultFactory is the public Image Factory of Sidero Labs.
const DefaultFactory = "https://factory.talos.dev"

// ErrNotCached is the error of OpenCached if the cache does not have the file.
var ErrNotCached = errors.New("not in the cache")

// Options configures a Cache. Only Dir is required.
type Options struct {
	// Dir is the directory of the cache. It is created if it is missing.
	Dir string
	// Factory is the base URL of the Image Factory; empty means DefaultFactory.
	Factory string
	// Client fetches from the factory. nil means a client with limits for connecting and for
	// waiting for headers. It must not set Timeout, because 100 MB over a slow link may take long.
	Client *http.Client
	// Log receives what is fetched and why files are refused. nil discards it.
	Log *slog.Logger
	// OnProgress is called during a download at most every 200 ms, and once at its end. total is -1
	// if the factory does not tell the size. It must not block.
	OnProgress func(ref Ref, done, total int64)

	// OnOpen is called for every requested file. hit is false if the file had to be fetched or was
	// refused. OnFetch is called at the end of every fetch, after its last attempt. Its bytes are
	// the size of the file, or 0 after an error. Neither may block.
	OnOpen  func(hit bool)
	OnFetch func(bytes int64, err error)

	// Quota is how many bytes the cache may use on the disk. 0 means the whole disk. The download
	// of a file that does not fit is not started.
	Quota int64

	// Attempts is how often a fetch is tried if the error may pass. 0 means 3.
	Attempts int
	// RetryDelay is the pause before the second attempt. It doubles with each further one. 0 means
	// 2 s.
	RetryDelay time.Duration
	// StallTimeout ends an attempt if no byte arrives for this time. 0 means 60 s.
	StallTimeout time.Duration
}

// Info describes a cached file.
type Info struct {
	// Size is in bytes.
	Size int64
	// SHA256 is the recorded hash in lower-case hex.
	SHA256 string
}

// Cache is a directory of verified boot files. It is safe for concurrent use. The files are at
// Dir/<schematic>/<version>/<name>. Each has a .sha256 beside it, which `sha256sum -c` can read,
// and a second name in Dir/sha256. Several processes may share the directory.
type Cache struct {
	opts    Options
	log     *slog.Logger
	flights flights

	mu         sync.Mutex
	verified   map[Ref]verified
	schematics map[string][]byte // canonical text by id

	registerMu sync.Mutex
	registered map[string]bool // schematics that this process has registered

	roomMu  sync.Mutex
	growing map[string]int64 // files being downloaded, with their final sizes
}

// verified remembers the state of a file when its hash was last computed. If the file has changed
// since, it is hashed again.
type verified struct {
	info    Info
	stat    fs.FileInfo
	touched time.Time // when its last use was written to the disk
}

// New opens the cache in o.Dir, and removes old partial files.
func New(o Options) (*Cache, error) {
	if o.Dir == "" {
		return nil, errors.New("open the asset cache: no directory given; set assets.cache")
	}
	if o.Factory == "" {
		o.Factory = DefaultFactory
	}
	o.Factory = strings.TrimRight(o.Factory, "/")
	if err := checkFactory(o.Factory); err != nil {
		return nil, fmt.Errorf("open the asset cache: %w", err)
	}
	if o.Attempts <= 0 {
		o.Attempts = 3
	}
	if o.RetryDelay <= 0 {
		o.RetryDelay = 2 * time.Second
	}
	if o.StallTimeout <= 0 {
		o.StallTimeout = time.Minute
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	o.Client = guarded(o.Client)
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("open the asset cache: %w; use sudo if permission is denied, or choose another directory with assets.cache", err)
	}
	c := &Cache{opts: o, log: o.Log, verified: map[Ref]verified{}, schematics: map[string][]byte{}, registered: map[string]bool{}, growing: map[string]int64{}}
	c.removePartials()
	return c, nil
}

// Open returns the file, and fetches it first if the cache does not have it. The caller closes the
// file. Cancelling ctx only ends the wait of this caller. The fetch ends when nobody waits for it
// any more.
func (c *Cache) Open(ctx context.Context, ref Ref) (*os.File, Info, error) {
	return c.open(ctx, ref, true)
}

// OpenCached is like Open, but never asks the factory. If the cache does not have the file, it
// returns ErrNotCached.
func (c *Cache) OpenCached(ctx context.Context, ref Ref) (*os.File, Info, error) {
	return c.open(ctx, ref, false)
}

// Ensure makes sure that the cache has the verified file.
func (c *Cache) Ensure(ctx context.Context, ref Ref) (Info, error) {
	f, info, err := c.Open(ctx, ref)
	if err != nil {
		return Info{}, err
	}
	_ = f.Close() // it was only read
	return info, nil
}

func (c *Cache) open(ctx context.Context, ref Ref, fetch bool) (*os.File, Info, error) {
	if err := ref.Validate(); err != nil {
		return nil, Info{}, fmt.Errorf("open a boot file: %w", err)
	}
	if f, info, ok := c.openVerified(ref); ok {
		c.opened(true)
		return f, info, nil
	}
	_, there := c.Entry(ref)
	c.opened(there)
	key := flightKey{ref: ref, fetch: fetch}
	work := func(ctx context.Context) error { return c.settle(ctx, ref, fetch) }
	// Another process may have fetched the same file and be replacing ours with an equal copy.
	for range 3 {
		if err := c.flights.do(ctx, key, work); err != nil {
			if ctx.Err() != nil {
				err = fmt.Errorf("wait for %s: %w", ref.brief(), err)
			}
			return nil, Info{}, err
		}
		if f, info, ok := c.openVerified(ref); ok {
			return f, info, nil
		}
	}
	return nil, Info{}, fmt.Errorf("open %s: the file changed while it was being opened; is another program writing to %s?", ref.brief(), c.opts.Dir)
}

func (c *Cache) opened(hit bool) {
	if c.opts.OnOpen != nil {
		c.opts.OnOpen(hit)
	}
}

// openVerified opens a file that this process has verified, and that has not changed since.
func (c *Cache) openVerified(ref Ref) (*os.File, Info, bool) {
	c.mu.Lock()
	known, ok := c.verified[ref]
	c.mu.Unlock()
	if !ok {
		return nil, Info{}, false
	}
	f, err := os.Open(ref.path(c.opts.Dir))
	if err != nil {
		return nil, Info{}, false
	}
	stat, err := f.Stat()
	if err != nil || !unchanged(known.stat, stat) {
		_ = f.Close()
		return nil, Info{}, false
	}
	if time.Since(known.touched) > useInterval {
		c.noteUse(ref)
	}
	return f, known.info, true
}

// useInterval is the precision with which the last use of a file is stored.
const useInterval = time.Hour

// noteUse stores the last use of the file as the time of its record. prune needs it.
func (c *Cache) noteUse(ref Ref) {
	now := time.Now()
	c.mu.Lock()
	if known, ok := c.verified[ref]; ok {
		known.touched = now
		c.verified[ref] = known
	}
	c.mu.Unlock()
	if err := os.Chtimes(ref.path(c.opts.Dir)+recordSuffix, now, now); err != nil {
		c.log.Debug("record the use of a boot file", "ref", ref.String(), "err", err)
	}
}

func unchanged(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// settle makes sure that the cache has the verified file, or returns an error.
func (c *Cache) settle(ctx context.Context, ref Ref, fetch bool) error {
	err := c.verify(ctx, ref)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("verify %s: %w", ref.brief(), ctx.Err())
	case !errors.Is(err, fs.ErrNotExist):
		// Only complete files are moved into place, so the disk is faulty, or somebody has changed
		// the file. In both cases it must not be booted.
		c.log.Warn("cached boot file is damaged, it will not be served", "ref", ref.String(), "err", err)
	}
	if !fetch {
		return fmt.Errorf("open %s: %w", ref.brief(), ErrNotCached)
	}
	size, err := c.fetch(ctx, ref)
	if c.opts.OnFetch != nil {
		c.opts.OnFetch(size, err)
	}
	return err
}

func (c *Cache) remember(ref Ref, info Info, stat fs.FileInfo) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.verified[ref] = verified{info: info, stat: stat}
}

// How long the remains of an interrupted download are kept after the last write. Parts that can be
// resumed are kept for a week. Others are kept for an hour, because they may belong to a running
// process.
const (
	keepResumable = 7 * 24 * time.Hour
	keepPartial   = time.Hour
)

func (c *Cache) removePartials() {
	dir := os.DirFS(c.opts.Dir)
	left, _ := fs.Glob(dir, "*/*/"+partialPrefix+"*") // only fails for an invalid pattern
	links, _ := fs.Glob(dir, blobDir+"/*.link")
	for _, name := range append(left, links...) {
		name = filepath.Join(c.opts.Dir, name)
		stat, err := os.Stat(name)
		if err != nil {
			continue
		}
		keep := keepPartial
		if _, err := os.Stat(strings.TrimSuffix(name, originSuffix) + originSuffix); err == nil {
			keep = keepResumable
		}
		if time.Since(stat.ModTime()) < keep {
			continue
		}
		if err := os.Remove(name); err != nil {
			c.log.Warn("remove an interrupted download", "file", name, "err", err)
		}
	}
}
