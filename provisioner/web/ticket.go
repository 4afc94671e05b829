package web

import (
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

const (
	// ticketLife is how long a login link works. A person only has to click on it.
	ticketLife = time.Minute
	// maxTickets is how many unused login links there can be.
	maxTickets = 256
)

// ticket belongs to a login link. It signs a browser in as a caller.
type ticket struct {
	caller
	expires time.Time
}

// tickets are the unused tickets, by the secret in their link.
type tickets struct {
	mu     sync.Mutex
	byHash map[secretHash]ticket
}

func newTickets() *tickets { return &tickets{byHash: map[secretHash]ticket{}} }

// add makes a ticket that signs in as a caller, but with another role.
func (t *tickets) add(role role, c caller) (secret string, expires time.Time, err error) {
	secret, now := newSecret(), time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for hash, old := range t.byHash {
		if !now.Before(old.expires) {
			delete(t.byHash, hash)
		}
	}
	if len(t.byHash) >= maxTickets {
		return "", time.Time{}, &api.Error{Code: api.CodeTooMany, Message: "there are too many unused login links", Hint: "use one of them, or wait a minute"}
	}
	expires = now.Add(ticketLife)
	t.byHash[hashSecret(secret)] = ticket{caller{role: role, name: c.name, lifetime: c.lifetime}, expires}
	return secret, expires, nil
}

// take removes a ticket, and returns whether it was valid.
func (t *tickets) take(secret string) (caller, bool) {
	hash := hashSecret(secret)
	t.mu.Lock()
	defer t.mu.Unlock()
	one, found := t.byHash[hash]
	delete(t.byHash, hash)
	return one.caller, found && time.Now().Before(one.expires) && !one.lifetime.ended()
}

// newLogin makes a login link. A session may not ask for one, because it could renew itself for
// ever.
func (s *Server) newLogin(c *call, r api.LoginRequest) (api.LoginLink, error) {
	if c.caller.session != nil {
		return api.LoginLink{}, &api.Error{Code: api.CodeForbidden, Message: "a dashboard session cannot create login links", Hint: "run `provision dashboard` on the daemon's host, or use a token"}
	}
	base, err := s.dashboardURL(c.Request)
	if err != nil {
		return api.LoginLink{}, err
	}
	granted := roleRead
	if r.Role == "admin" {
		granted = roleAdmin
	}
	secret, expires, err := s.tickets.add(granted, c.caller)
	if err != nil {
		return api.LoginLink{}, err
	}
	return api.LoginLink{URL: base + "/login?ticket=" + secret, Role: r.Role, Expires: expires.UTC()}, nil
}
