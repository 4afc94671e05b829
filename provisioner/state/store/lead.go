package store

import (
	"context"
	"fmt"
)

// Leadership is the right to serve the machines of a site.
type Leadership struct {
	site   string
	lost   <-chan struct{}
	resign func(context.Context) error
}

// Lead returns when this controller leads the site, or when ctx ends. "" is a site as well. With
// etcd and the default TTL, another controller leads at most ten seconds after a leader has died.
// With a file, the first caller leads at once.
func (s *Store) Lead(ctx context.Context, site string) (*Leadership, error) {
	l, err := s.db.lead(ctx, site)
	if err != nil {
		return nil, fmt.Errorf("lead the site %q of the state %s: %w", site, s.path, err)
	}
	return l, nil
}

// MayServe returns nil while this controller is alive and leads a site. Like Alive, it sends no
// request. Call it before you answer a machine of the site.
func (s *Store) MayServe(site string) error { return s.db.mayServe(site) }

// Leader returns the controller that leads a site, or false if there is none.
func (s *Store) Leader(site string) (string, bool, error) {
	h, found, err := s.db.leader(site)
	if err != nil {
		return "", false, fmt.Errorf("read the leader of the site %q of the state %s: %w", site, s.path, err)
	}
	return h.Controller, found, nil
}

// Lost is closed if another controller may lead although this one did not resign.
func (l *Leadership) Lost() <-chan struct{} { return l.lost }

// Resign lets another controller lead. It is no error if the leadership was lost.
func (l *Leadership) Resign(ctx context.Context) error {
	if err := l.resign(ctx); err != nil {
		return fmt.Errorf("resign from the site %q: %w; another controller takes over when this one exits", l.site, err)
	}
	return nil
}
