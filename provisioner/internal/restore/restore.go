// Package restore has the stored record of an unfinished restore of etcd. While it exists, nothing else may bootstrap,
// change or back up the cluster.
package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/internal/approval"
	"github.com/talos-provision/provision/provisioner/store"
)

// Kind names a restore in the history, and is its change in an approved plan.
const Kind = "restore"

// Record is stored before each step that it describes (I8). It has no secret, and its JSON is stable.
type Record struct {
	Run string `json:"run"`
	// Snapshot is its location. Approved.Target is its checksum.
	Snapshot string        `json:"snapshot"`
	Approved approval.Plan `json:"approved"`
	// Lost, Volumes and NoSave are the flags of the request, which hold until the restore ends.
	Lost    []string `json:"lost,omitempty"`
	Volumes []string `json:"volumes,omitempty"`
	NoSave  bool     `json:"noSave,omitempty"`
	// Saved has the location of each control plane's old database.
	Saved map[string]string `json:"saved,omitempty"`
	// Wiped has the boot ID in which each control plane was told to wipe its data.
	Wiped map[string]string `json:"wiped,omitempty"`
	// First is the control plane that was told to recover, at the time Recovered. From then on, nothing is wiped.
	First     string    `json:"first,omitempty"`
	Recovered time.Time `json:"recovered,omitzero"`
}

func mark(cluster string) string { return "restore of " + cluster }

// Load returns the unfinished restore of a cluster. Its Run is empty if there is none.
func Load(s *store.Store, cluster string) (Record, error) {
	r := Record{Saved: map[string]string{}, Wiped: map[string]string{}}
	marks, err := s.Marks()
	if text := marks[mark(cluster)]; err == nil && text != "" {
		err = json.Unmarshal([]byte(text), &r)
	}
	return r, err
}

// Save stores the record.
func (r Record) Save(s *store.Store, cluster string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return s.SetMarks(map[string]string{mark(cluster): string(text)})
}

// End deletes the record.
func End(s *store.Store, cluster string) error {
	return s.SetMarks(map[string]string{mark(cluster): ""})
}

// ErrUnfinished is wrapped by the error of Refuse.
var ErrUnfinished = errors.New("an etcd restore is unfinished")

// Refuse returns an error if a restore of the cluster is unfinished, or if that cannot be read (I14).
func Refuse(s *store.Store, cluster string) error {
	r, err := Load(s, cluster)
	if err != nil || r.Run == "" {
		return err
	}
	return fmt.Errorf("%w (%s): continue it with `provision cluster restore %s`, or end it with --abandon", ErrUnfinished, r.Run, cluster)
}
