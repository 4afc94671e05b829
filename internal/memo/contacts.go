package memo

import (
	"context"
	"maps"
)

// Contact is how far the work of a Share has got with a host.
type Contact struct {
	HasAnswered bool
	// Open is the number of questions that the host is being asked now.
	Open int
}

// ListContacts returns them by host, or nil outside of a Share.
func ListContacts(ctx context.Context) map[string]Contact {
	s := sharedOf(ctx)
	if s == nil {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	return maps.Clone(s.contacts)
}

func (s *shared) openQuestion(host string) (closeQuestion func(error)) {
	note := func(opened int, hasAnswered bool) {
		s.mu.Lock()
		defer s.mu.Unlock()

		before := s.contacts[host]
		s.contacts[host] = Contact{HasAnswered: before.HasAnswered || hasAnswered, Open: before.Open + opened}
	}

	note(1, false)

	return func(err error) { note(-1, err == nil) }
}
