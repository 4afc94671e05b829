package store

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// Past is a run or an upgrade in the history of its cluster.
type Past struct {
	ID      string `json:"run"`
	Cluster string `json:"cluster"`
	Site    string `json:"site,omitempty"`
	// Upgrade means that it is a rolling upgrade and not an installation.
	Upgrade bool `json:"upgrade,omitempty"`
	// Kind is kubernetes, config, reboot, removal, wipe or restore. It is empty for an installation and for an upgrade of Talos.
	Kind string `json:"kind,omitempty"`
	// Target is the goal of a run, the version of an upgrade, or the node of a removal or a wipe.
	Target string `json:"target,omitempty"`
	// By is who started it, and Started is when.
	By       string    `json:"by,omitempty"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished,omitzero"`
	// Nodes is the number of nodes. Failed and Held are how many of them ended in these states.
	Nodes  int `json:"nodes"`
	Failed int `json:"failed"`
	Held   int `json:"held"`
	// Outcome is running, done, failed or stopped.
	Outcome string `json:"outcome"`
	// Error is the reason if it ended early.
	Error string `json:"error,omitempty"`
	// Commit is the commit of the inventory with which it began. It is missing if the inventory is not in git.
	Commit PastCommit `json:"commit,omitzero"`
	// After is the number of the newest event before it. It is 0 in the entries of earlier releases.
	After uint64 `json:"after,omitempty"`
	// Wiped is missing unless it was to wipe data disks.
	Wiped *WipedDisks `json:"wiped,omitempty"`
}

// PastCommit is a git commit of the inventory.
type PastCommit struct {
	Hash    string `json:"hash"`
	Author  string `json:"author"` // name <email>
	Subject string `json:"subject"`
	// Dirty means that the checkout had uncommitted changes.
	Dirty bool `json:"dirty,omitempty"`
}

// Short returns the abbreviated hash.
func (c PastCommit) Short() string { return c.Hash[:min(len(c.Hash), 7)] }

// AuthorName returns the author without the email address.
func (c PastCommit) AuthorName() string {
	name, _, _ := strings.Cut(c.Author, " <")
	return cmp.Or(name, c.Author)
}

// maxCommitText is the maximum length of a stored author or subject, in characters.
const maxCommitText = 120

// plainLine makes a text from git safe for every reader of the history, because anybody who commits chooses it.
func plainLine(text string) string {
	line := []rune(strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text))
	if len(line) > maxCommitText {
		line = append(line[:maxCommitText-1], '…')
	}
	return strings.TrimSpace(string(line))
}

// What names the kind of work for people.
func (p Past) What() string {
	if p.Kind == "" && !p.Upgrade {
		return "installation"
	}
	return kinds.Of(p.Kind).Noun
}

// The outcomes of a run or an upgrade.
const (
	PastRunning = "running"
	PastDone    = "done"    // every node reached the target
	PastFailed  = "failed"  // some nodes did not reach it, or it could not continue
	PastStopped = "stopped" // a person stopped it, or no process continues it
)

// historyLength is the number of runs and upgrades that are kept for a cluster.
const historyLength = 50

// maxPastError is the maximum length of a stored error in bytes, because some errors name every
// node.
const maxPastError = 1000

// SavePast writes a run to the history of its cluster. It replaces an earlier entry of the same
// run, and keeps the newest fifty runs. By, Started, Commit, After and Wiped keep their stored values, because a
// run that another process continues is still the same run.
func (s *Store) SavePast(p Past) error {
	p.Error = wording.Clip(p.Error, maxPastError)
	p.Commit.Author, p.Commit.Subject = plainLine(p.Commit.Author), plainLine(p.Commit.Subject)
	err := s.db.update(func(tx writer) error {
		var all []Past
		if _, err := getJSON(tx, bucketHistory, []byte(p.Cluster), &all); err != nil {
			return err
		}
		next := p
		if at := slices.IndexFunc(all, func(known Past) bool { return known.ID == p.ID }); at >= 0 {
			next.By, next.Started = cmp.Or(all[at].By, p.By), all[at].Started
			next.Commit, next.After, next.Wiped = all[at].Commit, all[at].After, all[at].Wiped
			all[at] = next
		} else {
			all = append(all, next)
		}
		return putHistory(tx, p.Cluster, all)
	})
	if err != nil {
		return fmt.Errorf("write the run %s into the history of %s in the state %s: %w", p.ID, p.Cluster, s.path, err)
	}
	return nil
}

func putHistory(tx writer, cluster string, all []Past) error {
	slices.SortStableFunc(all, func(a, b Past) int { return a.Started.Compare(b.Started) })
	return putJSON(tx, bucketHistory, []byte(cluster), all[max(0, len(all)-historyLength):])
}

// History returns the runs and upgrades of a cluster, the newest first. An empty name means all
// clusters.
func (s *Store) History(cluster string) ([]Past, error) {
	clusters, err := listJSON[[]Past](s.db, bucketHistory, []byte(cluster))
	if err != nil {
		return nil, fmt.Errorf("read the history of the state %s: %w", s.path, err)
	}
	all := slices.DeleteFunc(slices.Concat(clusters...), func(p Past) bool { return cluster != "" && p.Cluster != cluster })
	slices.SortStableFunc(all, func(a, b Past) int { return b.Started.Compare(a.Started) })
	return all, nil
}
