package cli_test

import (
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"
)

// storedState is the content of a state file, byte for byte. Placeholders stand for what differs between two fleets.
type storedState struct {
	// Killed is when the process that wrote it has ended.
	Killed time.Time `json:"killed"`
	// Snapshot is the path of the only snapshot, below the folder of the backups.
	Snapshot string                  `json:"snapshot,omitempty"`
	Buckets  map[string]storedBucket `json:"buckets"`
}

type storedBucket struct {
	Sequence uint64 `json:"sequence,omitempty"`
	// Values are by their keys, which are escaped as in a URL because some are binary.
	Values map[string]string `json:"values,omitempty"`
}

// readStoredState reads a state file, and puts placeholders into it.
func readStoredState(t *testing.T, path string, placeholders *strings.Replacer) storedState {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: patience})
	if err != nil {
		t.Fatal(err)
	}
	state := storedState{Killed: time.Now().UTC(), Buckets: map[string]storedBucket{}}
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			values := map[string]string{}
			state.Buckets[string(name)] = storedBucket{Sequence: b.Sequence(), Values: values}
			return b.ForEach(func(key, value []byte) error {
				values[url.PathEscape(placeholders.Replace(string(key)))] = placeholders.Replace(string(value))
				return nil
			})
		})
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	return state
}

var storedTime = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`)

// write makes a state file, with values for the placeholders. Its times are moved as if the process had just been killed.
func (s storedState) write(t *testing.T, path string, values *strings.Replacer) {
	t.Helper()
	age := time.Since(s.Killed)
	moved := func(text string) string {
		if at, err := time.Parse(time.RFC3339, text); err == nil && !at.IsZero() {
			return at.Add(age).Format(time.RFC3339Nano)
		}
		return text
	}
	if err := errors.Join(os.RemoveAll(filepath.Dir(path)), os.Mkdir(filepath.Dir(path), 0o700)); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for name, stored := range s.Buckets {
			b, err := tx.CreateBucket([]byte(name))
			if err != nil {
				return err
			}
			err = b.SetSequence(stored.Sequence)
			for escaped, value := range stored.Values {
				key, errKey := url.PathUnescape(escaped)
				err = errors.Join(err, errKey, b.Put([]byte(values.Replace(key)), []byte(storedTime.ReplaceAllStringFunc(values.Replace(value), moved))))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

func loadStoredState(t *testing.T, sample string) (state storedState) {
	t.Helper()
	if err := json.Unmarshal([]byte(textOf(t, sample)), &state); err != nil {
		t.Fatal(err)
	}
	return state
}

func (s storedState) save(t *testing.T, sample string) {
	t.Helper()
	text, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, sample, string(text)+"\n")
}
