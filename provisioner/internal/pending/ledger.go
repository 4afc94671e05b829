package pending

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// markPrefix begins the name of the mark that has the entries of an installation.
const markPrefix = "config pending: "

// State keeps marks. A *store.Store implements it.
type State interface {
	Marks() (map[string]string, error)
	SetMarks(marks map[string]string) error
}

// Load reads the book of a state.
func Load(s State) (Book, error) {
	marks, err := s.Marks()
	if err != nil {
		return nil, err
	}
	book := Book{}
	for name, text := range marks {
		installation, found := strings.CutPrefix(name, markPrefix)
		if !found || text == "" {
			continue
		}
		var entries []Entry
		if err := json.Unmarshal([]byte(text), &entries); err != nil {
			return nil, fmt.Errorf("read the mark %q of the state: %w", name, err)
		}
		book[installation] = entries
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
func (l *Ledger) Add(n Node, keys []machineconfig.Key, run string) error {
	if keys = n.Deferred(keys); len(keys) == 0 {
		return nil
	}
	installation := Installation(n.Running)
	if installation == "" {
		return errors.New("it does not identify its installation, so its pending keys cannot be recorded: check `talosctl get volumestatus STATE`")
	}
	return l.update([]string{installation}, func([]Entry) []Entry { return l.book.with(n, keys, run) })
}

// Begin must be called before an effect is brought about in several steps. From then on, a revert does not end the keys.
func (l *Ledger) Begin(effect machineconfig.Effect, installations ...string) error {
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
func (l *Ledger) End(effect machineconfig.Effect, installations ...string) error {
	return l.update(installations, func(entries []Entry) []Entry {
		return slices.DeleteFunc(entries, func(e Entry) bool { return e.Effect == effect })
	})
}

func (l *Ledger) update(installations []string, change func([]Entry) []Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	book, marks := maps.Clone(l.book), map[string]string{}
	for _, installation := range installations {
		entries := change(slices.Clone(book[installation]))
		if slices.Equal(entries, book[installation]) {
			continue
		}
		var text []byte
		if len(entries) > 0 {
			text, _ = json.Marshal(entries) //nolint:errchkjson // it has only strings
		}
		book[installation], marks[markPrefix+installation] = entries, string(text)
	}
	if err := l.state.SetMarks(marks); err != nil {
		return err
	}
	l.book = book
	return nil
}
