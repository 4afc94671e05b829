package bmc

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/system"
)

// Rejections remembers the passwords that BMCs have rejected, until a login to that account succeeds. It is for work that repeats
// itself, such as a probe: some BMCs count failed logins however far apart they are, and then lock the account (I10).
// The zero value is ready to use.
type Rejections struct {
	// File returns where they are kept for other processes, or "". It is called at the first use, and may be nil.
	File func() string

	mu   sync.Mutex
	file string
	// accounts has the rejections of each account by the mark of their password. It is nil until the first use.
	accounts map[string]map[string]rejection
	hasNews  bool
}

type rejection struct {
	At time.Time `json:"at"`
	// MayRetry allows one more try once the Pool does.
	MayRetry bool `json:"mayRetry,omitempty"`
}

// nameAccount gives all machines behind one BMC the same name.
func nameAccount(cfg Config) string {
	address, _ := parseAddress(cfg.Address) // no BMC at an invalid one has rejected anything

	return cfg.Username + "@" + hostPort(&address.URL)
}

// markPassword is long enough to notice a change, and too short to confirm a guess (I9). It is the same for all
// accounts, because the marks of many BMCs with one password would otherwise add up to a whole hash.
func markPassword(cfg Config) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %t", cfg.Password, cfg.BasicAuth))

	return hex.EncodeToString(sum[:2])
}

// Note takes the result of a login.
func (r *Rejections) Note(cfg Config, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.load()

	account, mark := nameAccount(cfg), markPassword(cfg)
	_, isKnown := r.accounts[account][mark]
	wasTried := !errors.Is(err, ErrNotTried)

	switch {
	case err == nil && r.accounts[account] != nil:
		delete(r.accounts, account)
	case errors.Is(err, ErrUnauthorized) && (wasTried || !isKnown):
		if r.accounts[account] == nil {
			r.accounts[account] = map[string]rejection{}
		}

		r.accounts[account][mark] = rejection{At: time.Now(), MayRetry: !wasTried}
	default:
		return
	}

	r.hasNews = true
	r.save()
}

// HasAccount reports whether the BMC has rejected any password of the user. It needs none, which may be costly to read.
func (r *Rejections) HasAccount(cfg Config) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.load()

	return len(r.accounts) > 0 && len(r.accounts[nameAccount(cfg)]) > 0
}

// Forbids reports whether the BMC has rejected this password, and no retry is due.
func (r *Rejections) Forbids(cfg Config) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.load()

	last, isKnown := r.accounts[nameAccount(cfg)][markPassword(cfg)]
	isRetryDue := last.MayRetry && time.Since(last.At) >= refusalHeld

	return isKnown && !isRetryDue
}

// AllowRetry allows one more try of each password, because a person may have corrected the account on the BMC.
func (r *Rejections) AllowRetry() {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.load()

	for _, marks := range r.accounts {
		for mark, last := range marks {
			marks[mark] = rejection{At: last.At, MayRetry: true}
		}
	}
}

// TakeNews reports whether a login has changed anything since the last call.
func (r *Rejections) TakeNews() bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	hasNews := r.hasNews
	r.hasNews = false

	return hasNews
}

// load takes a missing or damaged file for an empty one, which costs each account one try.
func (r *Rejections) load() {
	if r.accounts != nil {
		return
	}

	if r.File != nil {
		r.file = r.File()
	}

	content, _ := os.ReadFile(r.file)
	if json.Unmarshal(content, &r.accounts) != nil || r.accounts == nil {
		r.accounts = map[string]map[string]rejection{}
	}
}

// save reports no error, because no work may fail for lack of this file. The process still remembers.
func (r *Rejections) save() {
	if r.file == "" {
		return
	}

	if len(r.accounts) == 0 {
		_ = os.Remove(r.file)

		return
	}

	folder := filepath.Dir(r.file)
	system.CreateOwned(folder, 0o700)

	content, err := json.Marshal(r.accounts)
	draft := r.file + "." + rand.Text()

	if err != nil || os.MkdirAll(folder, 0o700) != nil || os.WriteFile(draft, content, 0o600) != nil || os.Rename(draft, r.file) != nil {
		_ = os.Remove(draft)
	}

	_ = system.RestoreOwner(folder, filepath.Base(r.file))
}
