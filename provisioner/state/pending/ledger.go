package pending

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// State keeps the entries by installation. A *store.Store implements it.
type State interface {
	PendingKeys() (map[string][]record.PendingKey, error)
	SavePendingKeys(changed map[string][]record.PendingKey) error
}

// Load reads the book of a state.
func Load(s State) (Book, error) {
	stored, err := s.PendingKeys()
	if err != nil {
		return nil, err
	}
	book := Book{}
	for installation, keys := range stored {
		for _, k := range keys {
			book[installation] = append(book[installation], Entry{
				Path: k.Path, Effect: compare.Effect(k.Effect), Was: k.Was, Talos: k.Talos, Run: k.Run, Boot: k.Boot, Marks: k.Marks, Restarts: k.Restarts,
				Link: k.Link, MTU: k.MTU,
			})
		}
	}
	return book, nil
}

// Ledger is the book of a state for one rollout, which reads it before every node. It is safe for concurrent use.
type Ledger struct {
	state State
	mu    sync.Mutex
	book  Book // it is replaced, and never changed
}

// Open reads the book once.
func Open(s State) (*Ledger, error) {
	book, err := Load(s)
	return &Ledger{state: s, book: book}, err
}

// Book returns the present entries.
func (l *Ledger) Book() Book {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.book
}

// Add must be called before a node is sent a config in which some keys differ (I8).
func (l *Ledger) Add(n Node, keys []compare.Key, run string) error {
	installation := Installation(n.Running)
	if slices.ContainsFunc(keys, func(k compare.Key) bool { return k.Path == "machine.token" }) {
		if err := l.update([]string{installation}, n.beforeNewToken); err != nil {
			return err
		}
	}
	if err := l.addLinks(n, run); err != nil {
		return err
	}
	if keys = n.Deferred(keys); len(keys) == 0 {
		return nil
	}
	if installation == "" {
		return errors.New("it does not identify its installation, so its pending keys cannot be recorded: check `talosctl get volumestatus STATE`")
	}
	return l.update([]string{installation}, func([]Entry) []Entry { return l.book.with(n, keys, run) })
}

// Begin must be called before an effect is brought about in several steps. From then on, a revert does not end the keys.
func (l *Ledger) Begin(effect compare.Effect, installations ...string) error {
	return l.update(installations, func(entries []Entry) []Entry {
		for i := range entries {
			if entries[i].Effect == effect {
				entries[i].Was = ""
			}
		}
		return entries
	})
}

// End says that an effect was observed.
func (l *Ledger) End(effect compare.Effect, installations ...string) error {
	return l.update(installations, func(entries []Entry) []Entry {
		return slices.DeleteFunc(entries, func(e Entry) bool { return e.Effect == effect })
	})
}

func (l *Ledger) update(installations []string, change func([]Entry) []Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	book, changed := maps.Clone(l.book), map[string][]record.PendingKey{}
	for _, installation := range installations {
		entries := change(slices.Clone(book[installation]))
		if slices.Equal(entries, book[installation]) {
			continue
		}
		book[installation], changed[installation] = entries, nil
		for _, e := range entries {
			changed[installation] = append(changed[installation], record.PendingKey{
				Path: e.Path, Effect: string(e.Effect), Was: e.Was, Talos: e.Talos, Run: e.Run, Boot: e.Boot, Marks: e.Marks, Restarts: e.Restarts,
				Link: e.Link, MTU: e.MTU,
			})
		}
	}
	if err := l.state.SavePendingKeys(changed); err != nil {
		return err
	}
	l.book = book
	return nil
}
