package store

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/record"
)

func TestTheMigrationEndsARestoreThatHasChangedNothing(t *testing.T) {
	t.Parallel()
	for progress, stays := range map[string]bool{``: false, `,"wiped":{"n1":"boot"}`: true, `,"first":"n1"`: true} {
		s, err := Open(filepath.Join(t.TempDir(), "state.db"))
		if err != nil {
			t.Fatal(err)
		}
		var c record.Cluster
		err = errors.Join(
			s.SetMarks(map[string]string{"restore of prod": `{"run":"r2","noSave":true` + progress + `}`}),
			s.SetHold(Hold{Cluster: "prod", Node: "n2", Machine: "m2", Reason: "it may have etcd data from before the restore r1: keep it off"}),
			s.SetHold(Hold{Cluster: "prod", Node: "n3", Machine: "m3", Reason: "it may have etcd data from before the restore r2: keep it off"}),
			s.db.view(func(tx reader) error {
				converted, err := convertMarks(tx)
				for _, raw := range converted[bucketClusters] {
					err = errors.Join(err, json.Unmarshal(raw, &c))
				}
				return err
			}),
			s.Close(),
		)
		if err != nil || (c.Restore != nil) != stays || len(c.Stale) != map[bool]int{false: 1, true: 2}[stays] {
			t.Errorf("with %q: %+v, %v", progress, c, err)
		}
	}
}
