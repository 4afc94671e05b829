package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/e2e/support/s3server"
	"github.com/talos-provision/provision/provisioner/talos"
)

func (r keyed) saveBeforeRollouts(texts ...string) (saved Saved) {
	r.t.Helper()
	for _, text := range texts {
		time.Sleep(2 * time.Millisecond) // a name has milliseconds
		saved = must(r.Save(r.t.Context(), Source{RaftIndex: 1, beforeRollout: true}, writing(text)))
	}
	return saved
}

func TestSnapshotsBeforeRolloutsNeitherDisplaceNorPostponeScheduledOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 2}, Plain{}, "prod")
		r.save(1, "monday")
		tuesday := r.save(1, "tuesday")
		last := r.saveBeforeRollouts("rollout 1", "rollout 2", "rollout 3")
		r.holds("rollout 3", "rollout 2", "tuesday", "monday")
		r.defaultsTo("rollout 3")
		r.schedulesFrom(tuesday.Taken)
		if newest := must(r.Newest(t.Context())); !newest.Equal(last.Taken) {
			t.Errorf("the newest snapshot is of %v, want %v", newest, last.Taken)
		}
		r.save(1, "wednesday")
		r.holds("wednesday", "rollout 3", "rollout 2", "tuesday")
		r.save(1, "thursday")
		r.holds("thursday", "wednesday")
	})
}

func TestWithoutAScheduleSnapshotsBeforeRolloutsAreTheHistory(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 2}, Plain{}, "prod")
	r.saveUnder(talos.AlarmNoSpace, "alarm")
	r.saveBeforeRollouts("one", "two", "three")
	r.holds("three", "two")
	r.storage = quota{r.storage, 2}
	if _, err := r.Save(t.Context(), Source{RaftIndex: 1, beforeRollout: true}, writing("four")); !isFull(err) {
		t.Errorf("a full storage: %v", err)
	}
	r.holds("three", "two")

	plain := keyed{must(New(Config{}, Plain{Folder: t.TempDir(), Keep: 2}, "prod", ownerOf("prod"))), t, ""}
	plain.save(1, "by hand")
	plain.schedulesFrom(plain.saveBeforeRollouts("one", "two").Taken)
	plain.holds("two", "one")
}

func TestEarlierNamesAreListedAndOpenedAndPrunedIfTheyHaveTheID(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 1}, Plain{}, "prod")
	id := must(ownerOf("prod")()).ID
	must(r.put(t.Context(), "etcd-20200101T000000.000Z-g1-i1.snapshot.age", writing("without an ID")))
	must(r.put(t.Context(), "etcd-20200102T000000.000Z-"+id+"-g1-i1.snapshot.age", writing("unmarked")))
	r.saveBeforeRollouts("rollout")
	r.holds("rollout", "unmarked", "without an ID")
	r.save(1, "scheduled")
	r.holds("scheduled", "without an ID")
}

// fullStorageContract fills a storage, which fill then limits to the size that it has.
func fullStorageContract(t *testing.T, c Config, fill func(keyed)) {
	t.Helper()
	c.Keep = 3
	r := newKeyed(t, c, Plain{}, "prod")
	r.as("prod", Owner{ID: blue}).save(1, "other")
	for i := range 3 {
		r.save(1, fmt.Sprint("day ", i))
	}
	r.saveBeforeRollouts("job 0", "job 1", "job 2")
	fill(r)
	if err := r.Check(t.Context()); err != nil {
		t.Errorf("with snapshots to spare: %v", err)
	}
	if saved := r.save(1, "day 3"); len(saved.Warnings) != 1 {
		t.Errorf("the warnings are %q, want one about the deleted snapshots", saved.Warnings)
	}
	r.holds("day 3", "job 2", "day 2", "day 1", "other")

	fill(r)
	attempts := 0
	_, err := r.Save(t.Context(), Source{RaftIndex: 1}, func(w io.Writer) error { attempts++; return writing("day 4")(w) })
	if !errors.Is(err, ErrStorage) || attempts > 1 || !strings.Contains(err.Error(), "backup.keep") || !strings.Contains(err.Error(), "`provision cluster backup list prod`") {
		t.Errorf("with nothing to spare, after %d attempts: %v", attempts, err)
	}
	r.holds("day 3", "job 2", "day 2", "day 1", "other")
	r.keep = 2
	r.save(1, "day 4")
	r.holds("day 4", "day 3", "other")
}

func TestI22AFullFolderLosesOnlyWhatKeepDoesNotProtect(t *testing.T) {
	t.Parallel()
	fullStorageContract(t, Config{Folder: t.TempDir()}, func(r keyed) {
		r.storage = quota{folder(r.Location()), len(must(os.ReadDir(r.Location())))}
	})
}

//nolint:paralleltest // it intercepts the transport
func TestI22AFullBucketLosesOnlyWhatKeepDoesNotProtect(t *testing.T) {
	for name, dialect := range map[string]s3server.Dialect{"Ceph": s3server.Ceph(), "MinIO": s3server.MinIO(), "B2": s3server.B2("eu-central-003")} {
		t.Run(name, func(t *testing.T) {
			mock := s3server.Intercept(t, dialect, "etcd")
			fullStorageContract(t, Config{S3: S3{Endpoint: "https://" + b2Host, Bucket: "etcd"}}, func(keyed) { mock.Limit(0) })
		})
	}
}
