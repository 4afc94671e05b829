package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Holder is who has the right to work on a node, or to lead a site.
type Holder struct {
	// Key is cluster/name of the node, or the site.
	Key        string    `json:"key"`
	Controller string    `json:"controller"`
	What       string    `json:"what,omitempty"`
	Since      time.Time `json:"since"`
}

func (h Holder) String() string {
	text := fmt.Sprintf("%s by %s since %s", h.Key, h.Controller, h.Since.Local().Format(time.DateTime))
	if h.What != "" {
		text += " for " + h.What
	}
	return text
}

// Claim is the exclusive right to work on some nodes.
type Claim struct {
	keys []string // sorted, without duplicates
	// lease is the etcd session with the claim. It is 0 for a file.
	lease int64
	// lost is closed when the session ends.
	lost    <-chan struct{}
	release func(context.Context) error
}

// Claim takes the exclusive right to work on nodes, given as cluster/name. It takes all of them or
// none. what describes the work for others, such as "install run 2026…". If another controller has
// one of the nodes, the error wraps ErrClaimed and says who has it, and since when. A lost claim
// must be released before this controller can claim its nodes again, because the work under it must
// have ended.
func (s *Store) Claim(ctx context.Context, keys []string, what string) (*Claim, error) {
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	c, err := s.db.claim(ctx, keys, what)
	if err != nil {
		return nil, fmt.Errorf("claim %s in the state %s: %w", brief(keys), s.path, err)
	}
	return c, nil
}

// MayWork returns nil while this controller may change a node, given as cluster/name. It must be
// alive, and must not have lost a claim on the node. Like Alive, it sends no request. Call it right
// before every effect on the node. Alive is not enough: it also returns nil for a new session,
// which does not have the claims of the old one. ErrFenced means that the claim was lost.
func (s *Store) MayWork(node string) error { return s.db.mayWork(node) }

// Holders returns who works on which nodes, sorted by node.
func (s *Store) Holders() ([]Holder, error) {
	holders, err := s.db.holders()
	if err != nil {
		return nil, fmt.Errorf("read the claims of the state %s: %w", s.path, err)
	}
	return holders, nil
}

// Lost is closed if others may work on the nodes although the claim was not released. Then nothing
// more may be done to them. With a state file, this never happens.
func (c *Claim) Lost() <-chan struct{} { return c.lost }

// Release gives the nodes back. It is no error if the claim was lost. After another error, the
// nodes become free when this controller's session ends.
func (c *Claim) Release(ctx context.Context) error {
	if err := c.release(ctx); err != nil {
		return fmt.Errorf("release %s: %w; they are released when this controller exits", brief(c.keys), err)
	}
	return nil
}

// claimedError says who has which nodes.
func claimedError(holders []Holder) error {
	const shown = 8
	said := make([]string, 0, shown)
	for _, h := range holders[:min(shown, len(holders))] {
		said = append(said, h.String())
	}
	text := strings.Join(said, "; ")
	if more := len(holders) - shown; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	return fmt.Errorf("%w: %s; wait for that to finish, or exclude these nodes", ErrClaimed, text)
}

// brief lists some nodes, and counts the others.
func brief(keys []string) string {
	const shown = 4
	if len(keys) <= shown {
		return strings.Join(keys, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(keys[:shown], ", "), len(keys)-shown)
}
