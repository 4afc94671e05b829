package restore

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
)

// backUpAs stores a snapshot as another state does, which knows its cluster prod by another ID.
func (s *site) backUpAs(clusterID string, content []byte) (name string) {
	defer func(own string) { s.clusterID = own }(s.clusterID)
	s.clusterID = clusterID
	time.Sleep(time.Second)
	saved, err := s.backups.Save(s.t.Context(), backup.Source{RaftIndex: 1}, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
	must(s.t, err)
	return saved.Name
}

const anotherID = "fedcba9876543210"

func TestI22AStaleDefaultIsRefusedIfAnotherStateHasNewerBackups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.loseQuorum()
		s.backUpAs(anotherID, snapshotOf("prod", "the daemon's"))
		s.backUpAs("aaaaaaaaaaaaaaaa", snapshotOf("another site", "theirs"))
		plan, err := s.newRestore(api.RestoreRequest{}).Plan(t.Context())
		if err != nil || len(plan.Refusals) != 1 || plan.Refusals[0].Code != "snapshot-ambiguous" {
			t.Fatalf("the plan is %+v, %v", plan, err)
		}
		_, hinted, _ := strings.Cut(plan.Refusals[0].Hint, "--snapshot ")
		must(t, s.restore(t.Context(), api.RestoreRequest{Snapshot: hinted}))
		if s.recovered != "the daemon's" {
			t.Errorf("the hint has restored %q", s.recovered)
		}
	})
}

func TestI22TheDefaultSnapshotAmongThoseOfOtherStates(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		newer     []byte
		stateLost bool
		// chosen and noted are about the newer snapshot.
		chosen, noted bool
	}{
		"another site's is ignored":          {newer: snapshotOf("another site", "theirs")},
		"an unreadable one is named":         {newer: []byte("corrupt"), noted: true},
		"without an own one, the newest one": {newer: snapshotOf("prod", "latest"), stateLost: true, chosen: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.loseQuorum()
				newer := s.backUpAs(anotherID, tt.newer)
				if tt.stateLost {
					s.clusterID = "aaaaaaaaaaaaaaaa"
				}
				plan, err := s.newRestore(api.RestoreRequest{}).Plan(t.Context())
				noted := slices.ContainsFunc(plan.Notes, func(note string) bool { return strings.Contains(note, newer) })
				if err != nil || len(plan.Refusals) > 0 || (filepath.Base(plan.Snapshot.Location) == newer) != tt.chosen || noted != tt.noted {
					t.Errorf("the plan is %+v, %v", plan, err)
				}
			})
		})
	}
}

func TestASurvivorIsOfferedOnlyIfItIsAheadOfTheBackups(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		raftIndex       uint64
		quorum, offered bool
	}{
		"ahead": {raftIndex: 2, offered: true}, "level": {raftIndex: 1}, "of unknown age": {}, "with a quorum": {raftIndex: 2, quorum: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			if s.controlPlanes[0].raftIndex = tt.raftIndex; !tt.quorum {
				s.loseQuorum()
			}
			plan := s.plan(api.RestoreRequest{AcceptDataLoss: true})
			if offered := strings.Contains(strings.Join(plan.Notes, ""), "take prod --without-quorum"); offered != tt.offered || plan.Digest == "" {
				t.Errorf("%s: the plan is %+v", name, plan)
			}
		})
	}
}

func TestASurvivorIsOfferedIfThereIsNoBackup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.loseQuorum()
		s.controlPlanes[0].raftIndex = 1
		must(t, os.RemoveAll(s.backups.Location()))
		if _, err := s.newRestore(api.RestoreRequest{}).Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "take prod --without-quorum") {
			t.Error(err)
		}
	})
}

func TestI22TheDataOfAStaleMemberIsNotOffered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := withStaleMembers(t)
		s.controlPlanes[0].off, s.controlPlanes[1].off, s.controlPlanes[1].raftIndex = true, false, 900
		if plan := s.plan(api.RestoreRequest{}); plan.Digest == "" || strings.Contains(strings.Join(plan.Notes, ""), "--without-quorum") {
			t.Errorf("the plan is %+v", plan)
		}
	})
}

func TestI8ARestoreOfADatabaseWithoutAChecksumContinuesWithoutItsFlag(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{NoSync: true})
	must(t, err)
	must(t, errors.Join(db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("key"))
		must(t, err)
		return bucket.Put([]byte("1"), snapshotOf("prod", ""))
	}), db.Close()))
	content, err := os.ReadFile(file)
	must(t, err)
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.loseQuorum()
		if plan := s.plan(api.RestoreRequest{Snapshot: file}); len(plan.Refusals) != 1 || !strings.Contains(plan.Refusals[0].Text, "--skip-hash-check") {
			t.Fatalf("the plan is %+v", plan)
		}
		s.killAfterWipe(api.RestoreRequest{Snapshot: file, SkipHashCheck: true})
		if risks := s.plan(api.RestoreRequest{}).Accepted; len(risks) != 1 || risks[0].Flag != "--skip-hash-check" || !risks[0].Remembered {
			t.Errorf("the risks are %+v", risks)
		}
		must(t, s.restore(t.Context(), api.RestoreRequest{}))
		if sum := sha256.Sum256(content); !bytes.Equal(s.controlPlanes[0].uploaded, slices.Concat(content, sum[:])) {
			t.Error("Talos did not get the database with its checksum")
		}
	})
}
