// Package source follows an inventory in a folder or in a branch of a git remote, and returns it in
// generations. Each generation is complete and valid. Otherwise it is refused as a whole with all
// its errors, and the last good generation stays in use.
package source

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/inventory"
)

// The defaults of Options and of the options of each kind of source.
const (
	DefaultQuiet    = 500 * time.Millisecond
	DefaultMaxQuiet = 5 * time.Second
	DefaultRescan   = time.Minute
	DefaultPoll     = time.Minute
	DefaultTimeout  = 2 * time.Minute
	DefaultKeep     = 2
	// DefaultMaxBytes is for git. DefaultMaxBytesOfFolder is for a folder, which need not be
	// fetched and may contain a machine config for each of many nodes.
	DefaultMaxBytes         = 64 << 20
	DefaultMaxBytesOfFolder = 1 << 30
)

// Options are common to all sources. Zero values mean the defaults.
type Options struct {
	// OnGeneration and OnRefusal are called with the results of Run, one call at a time, on its
	// goroutine. Run waits for them. A refusal that lasts is reported once.
	OnGeneration func(Generation)
	OnRefusal    func(Refusal)
	// Check adds findings to those of package inventory. folder is where the nodes' relative paths
	// begin. An error in its findings refuses the generation.
	Check func(folder string, nodes []inventory.Node) inventory.Findings
	// Revisions is called after Check has passed a commit, for Generation.Revisions. It may be nil.
	Revisions func() map[string]int
	// Strict treats warnings as errors.
	Strict bool
	// AllowEmpty accepts an inventory without nodes after one with nodes. By default this is
	// refused, because an unmounted folder looks the same.
	AllowEmpty bool
	// Timeout limits one reading of the source. The default is 2 m.
	Timeout time.Duration
	// MaxBytes limits the total size of a generation, and of each fetch for it. The default is 64
	// MiB for git, and 1 GiB for a folder.
	MaxBytes int64
	// Log receives the log. The default is slog.Default().
	Log *slog.Logger
}

func (o Options) withDefaults() Options {
	orElse(&o.Timeout, DefaultTimeout)
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.OnGeneration == nil {
		o.OnGeneration = func(Generation) {}
	}
	if o.OnRefusal == nil {
		o.OnRefusal = func(Refusal) {}
	}
	return o
}

func (o Options) check() error {
	if o.Timeout < 0 || o.MaxBytes < 0 {
		return errors.New("inventory source: timeout and maxBytes must not be negative: omit them to use the defaults")
	}
	return nil
}

func orElse[T comparable](value *T, standard T) {
	var zero T
	if *value == zero {
		*value = standard
	}
}

// origin is a kind of source.
type origin interface {
	// head returns the newest candidate.
	head(ctx context.Context) (*candidate, error)
	// kept returns the last good generation from before this process, or nil.
	kept(ctx context.Context) *candidate
	// watch calls poke when something may have changed, until the context ends.
	watch(ctx context.Context, poke func()) error
	// delay returns the wait before the next reading after so many failures in a row.
	delay(failures int) time.Duration
	// settle returns how long there must be no change before a reading, and the longest wait for
	// that.
	settle() (quiet, longest time.Duration)
	// lasting reports whether a refused ID stays refused. It never does if its files were unreachable.
	lasting() bool
}

// candidate may become a generation.
type candidate struct {
	id   string
	open func(ctx context.Context) (opened, error)
}

// opened has the files of a candidate. The functions may be nil.
type opened struct {
	folder   string
	checkout string // it is empty for a folder that is not from git
	commit   *Commit
	load     func() (*inventory.Tree, inventory.Findings, error)
	// confirm returns an error if the files have changed while they were read.
	confirm func(ctx context.Context) error
	// former means that the nodes are older than the files to which they refer. An error in those
	// files prevents the installation of a node, but not the use of the generation.
	former bool
	// keep and drop report whether the candidate was accepted.
	keep func() error
	drop func()
}

// errUnsettled means that the files have changed while they were read.
var errUnsettled = errors.New("the files changed while being read")

// Source follows one inventory. It is safe for concurrent use.
type Source struct {
	options Options
	origin  origin
	name    string // for messages; it contains no secret
	reload  chan struct{}
	running atomic.Bool
	// asked is the number of Reload calls, and answered is how many of them Run has handled.
	asked, answered atomic.Int64

	inspecting chan struct{} // is full during Inspect

	looking sync.Mutex // only one reading at a time
	mu      sync.Mutex // protects status
	status  Status
	known   bool // status.Good is set
}

func newSource(name string, options Options, o origin) *Source {
	return &Source{options: options, origin: o, name: name, reload: make(chan struct{}, 1), inspecting: make(chan struct{}, 1)}
}

// Name says what is followed, for messages. It contains no secret.
func (s *Source) Name() string { return s.name }

// Status is how things stand.
func (s *Source) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	status.Looking = s.answered.Load() < s.asked.Load()
	return status
}

// KeptFolder returns the inventory of the commit that was in use before this process, or "". It does not judge it.
func (s *Source) KeptFolder(ctx context.Context) string {
	s.looking.Lock()
	defer s.looking.Unlock()
	g, isGit := s.origin.(*git)
	if !isGit || g.kept(ctx) == nil || g.shelf.find(ctx, g.base) == nil {
		return ""
	}
	return filepath.Join(g.shelf.tree(g.base), filepath.FromSlash(g.options.Path))
}

// Reload asks Run to read the source now, including a refused generation. It does not wait.
func (s *Source) Reload() {
	s.asked.Add(1)
	select {
	case s.reload <- struct{}{}:
	default: // there is a request already
	}
}

// Load reads the source now, and returns the generation in use afterwards. It calls no callback. If
// the newest generation is refused, it returns the last good one, and Status has the refusal. For a
// git remote, that may be a generation from before this process. If there is none, the error is a
// *Refusal.
func (s *Source) Load(ctx context.Context) (Generation, error) {
	_, refusal := s.look(ctx, true)
	for range maxUnsettled {
		if refusal == nil || !errors.Is(refusal, errUnsettled) || !s.pause(ctx) {
			break
		}
		_, refusal = s.look(ctx, true)
	}
	if refusal != nil && !s.hasGood() {
		s.restore(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.known {
		return Generation{}, refusal
	}
	return s.status.Good, nil
}

// pause waits until the files have settled. It returns false if the context ended.
func (s *Source) pause(ctx context.Context) bool {
	quiet, _ := s.origin.settle()
	timer := time.NewTimer(quiet)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

func (s *Source) hasGood() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known
}

// restore uses the last good generation from before this process.
func (s *Source) restore(ctx context.Context) {
	s.looking.Lock()
	defer s.looking.Unlock()
	timed, cancel := context.WithTimeout(ctx, s.options.Timeout)
	defer cancel()
	c := s.origin.kept(timed)
	if c == nil {
		return
	}
	generation, err := s.judge(timed, c)
	if err != nil {
		s.options.Log.Warn("the last good inventory is no longer usable", "source", s.name, "generation", c.id, "error", err)
		return
	}
	generation.Restored = true
	s.options.Log.Warn("the latest inventory is unavailable: continuing with the last good one", "source", s.name, "generation", c.id)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Good, s.known = generation, true
}

// look reads the source. It returns a new generation, or a refusal, or neither.
func (s *Source) look(ctx context.Context, again bool) (*Generation, *Refusal) {
	s.looking.Lock()
	defer s.looking.Unlock()
	before := s.Status()
	timed, cancel := context.WithTimeout(ctx, s.options.Timeout)
	defer cancel()
	c, err := s.origin.head(timed)
	switch {
	case err != nil:
		return nil, s.refuse("", err)
	case s.hasGood() && c.id == before.Good.ID:
		s.content(nil)
		return nil, nil
	case !again && s.origin.lasting() && before.Refusal != nil && before.Refusal.ID == c.id && before.Refusal.Reason != Unreachable:
		return nil, s.refuse(c.id, before.Refusal)
	}
	generation, err := s.judge(timed, c)
	if err != nil {
		return nil, s.refuse(c.id, err)
	}
	s.content(&generation)
	return &generation, nil
}

// content stores that the newest generation is good.
func (s *Source) content(newer *Generation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if newer == nil && s.status.Refusal != nil {
		s.options.Log.Info("the inventory matches the one in use again", "source", s.name, "generation", s.status.Good.ID)
	}
	if newer != nil {
		s.status.Good, s.known = *newer, true
	}
	s.status.Good.Restored = false
	s.status.Refusal, s.status.Failures, s.status.Looked = nil, 0, time.Now()
}

// refuse stores that the newest generation must not be used.
func (s *Source) refuse(id string, err error) *Refusal {
	var refusal *Refusal
	if !errors.As(err, &refusal) {
		refusal = &Refusal{Reason: Unreadable, Err: err}
	}
	told := *refusal
	told.ID = id
	if told.Time.IsZero() {
		told.Time = time.Now()
	}
	if told.Err == nil {
		told.Err = fmt.Errorf("%s was rejected", s.name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := s.status.Refusal; last != nil && last.same(&told) {
		told.Time = last.Time // when it began
	}
	if last := s.status.Refusal; last != nil && last.Reason != told.Reason {
		s.status.Failures = 0
	}
	s.status.Refusal, s.status.Looked = &told, time.Now()
	s.status.Failures++
	return &told
}
