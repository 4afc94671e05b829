package source

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/talos-provision/provision/inventory"
)

// Generation is a complete and valid state of the inventory.
type Generation struct {
	// ID is the hash of the commit. For a folder, it is "sha256:" and the digest of the names and
	// contents of its files.
	ID   string
	Tree *inventory.Tree
	// Folder is the folder in which the nodes' relative paths begin. A git source has a separate
	// one for each generation, and removes it after Keep newer generations.
	Folder string
	// Warnings are findings that do not prevent the use.
	Warnings inventory.Findings
	Loaded   time.Time
	// Commit is nil for a folder.
	Commit *Commit
	// Restored means that the newest generation was unavailable, and that this one was in use
	// before this process.
	Restored bool
	// Revisions has a number for each cluster, which is the same in two generations only if the cluster's inputs are. It may be nil.
	Revisions map[string]int

	checkout string // the folder with all files of the commit
	// unchanged has the clusters that After has carried over. "" stands for all of them together.
	unchanged map[string]Stamp
}

// Locate returns the path of a node's file as its operator knows it: from the root of the repository, or else on this host.
func (g Generation) Locate(n inventory.Node) string {
	file := filepath.Join(g.Folder, n.File)

	inRepository, err := filepath.Rel(g.checkout, file)
	if g.Commit == nil || err != nil {
		return file
	}

	return inRepository
}

// Pin keeps the files of the generation until release is called, also after Keep newer generations.
func (g Generation) Pin() (release func()) {
	folder, err := lockFolder(g.checkout, syscall.LOCK_SH)
	if err != nil { // a folder that is not a checkout is never removed
		return func() {}
	}
	return func() { _ = folder.Close() }
}

// lockFolder opens a folder and locks it, without waiting. The lock ends with the process.
func lockFolder(path string, how int) (*os.File, error) {
	folder, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(folder.Fd()), how|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return folder, nil
}

// Commit is the commit of a generation from git. Its names and subject are unchanged texts of the
// author. Quote them before you print them to a terminal or a page.
type Commit struct {
	Hash    string    `json:"hash"`
	Author  string    `json:"author"` // name <email>
	Subject string    `json:"subject"`
	Time    time.Time `json:"time"` // the committer's
	// Key is the key with the verified signature: "SHA256:…" for SSH, and the hex fingerprint for
	// OpenPGP. It is "" if signatures are not required.
	Key string `json:"key,omitempty"`
	// Parent is the hash of its first parent, or "".
	Parent string `json:"parent,omitempty"`
}

// Reason is the kind of a refusal.
type Reason string

// The reasons.
const (
	Unreachable Reason = "unreachable" // the remote does not answer, or refuses us
	Unreadable  Reason = "unreadable"  // the folder, the repository or our own copy cannot be read
	Invalid     Reason = "invalid"     // the findings have an error
	Emptied     Reason = "emptied"     // there are no nodes any more
	TooLarge    Reason = "too-large"   // more than MaxBytes, or too many files
	Unsafe      Reason = "unsafe"      // a link that leads out, or a name that a checkout must not have
	Unsigned    Reason = "unsigned"    // no valid signature of a key in VerifyKeys
	Rewound     Reason = "rewound"     // the history does not contain the commit in use any more
)

// Refusal says why the newest generation is not used.
type Refusal struct {
	// ID is the ID of the generation, or "" if it is not known.
	ID     string
	Reason Reason
	// Findings are all findings, including warnings. They are set for Invalid.
	Findings inventory.Findings
	// Err says what is wrong and what to do. It contains no secret.
	Err error
	// Time is when this refusal began.
	Time time.Time
}

// Error is the text of Err.
func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap gives Err.
func (r *Refusal) Unwrap() error { return r.Err }

func (r *Refusal) same(other *Refusal) bool {
	return r.ID == other.ID && r.Reason == other.Reason && r.Err.Error() == other.Err.Error()
}

// Status is the state of a source.
type Status struct {
	// Good is the generation in use. Its ID is "" if there was none yet.
	Good Generation
	// Refusal says why the newest generation is not in use, or is nil.
	Refusal *Refusal
	// Failures is the number of refusals in a row with this reason.
	Failures int
	// Looked is when the source was last read.
	Looked time.Time
	// Looking means that a requested Reload has not ended yet.
	Looking bool
	// Next is when Run reads the source again at the latest.
	Next time.Time
}
