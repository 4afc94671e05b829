package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/provisioner/talos"
)

// smallDisk has room for a number of bytes.
type smallDisk struct {
	storage

	capacity int64
}

func (d smallDisk) measure(ctx context.Context) int64 {
	room := d.capacity
	for _, size := range must(d.list(ctx)) {
		room -= size
	}

	return room
}

func (d smallDisk) check(ctx context.Context, size, freed int64) error {
	return checkRoom(d.measure(ctx), size-freed)
}

func (d smallDisk) put(ctx context.Context, name string, write func(io.Writer) error) error {
	return d.storage.put(ctx, name, func(to io.Writer) error {
		return write(&reserveKeeper{to: to, measure: func() int64 { return d.measure(ctx) }})
	})
}

func newImplicit(t *testing.T) keyed {
	t.Helper()

	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 5}, Plain{}, "prod")
	r.implicit = true

	return r
}

func TestImplicitBackupsGiveUpTheirOldestSnapshotsOnAFullDisk(t *testing.T) {
	t.Parallel()

	r := newImplicit(t)
	r.as("prod", Owner{ID: blue}).save(1, "other")
	r.save(1, "day 1")
	r.save(2, "day 2")
	size := r.save(3, "day 3").Size
	r.storage = smallDisk{r.storage, 4*size + size/2}

	if err := r.Check(t.Context()); err != nil {
		t.Errorf("with snapshots to give up: %v", err)
	}

	r.save(4, "day 4")
	r.holds("day 4", "day 3", "day 2", "other")
}

func TestI22AFullDiskCostsNeitherTheNewestGoodSnapshotNorAnyInVain(t *testing.T) {
	t.Parallel()

	r := newImplicit(t)
	r.save(1, "day 1")
	size := r.save(2, "day 2").Size
	must(r.Save(t.Context(), Source{RaftIndex: 3, Alarm: talos.AlarmNoSpace}, writing("alarm")))
	r.storage = smallDisk{r.storage, size + size/2}

	if _, err := r.Save(t.Context(), Source{RaftIndex: 4}, writing("day 4")); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a disk with room for one: %v", err)
	}

	r.holds("alarm", "day 2", "day 1")

	if files := must(os.ReadDir(r.Location())); len(files) != 3 {
		t.Errorf("a part of the snapshot is left: %v", files)
	}
}

func TestAWriteEndsWhenAnotherProgramHasTakenTheRoom(t *testing.T) {
	t.Parallel()

	var written bytes.Buffer

	room := int64(math.MaxInt64)
	keeper := &reserveKeeper{to: &written, measure: func() int64 { return room }}
	must(keeper.Write(make([]byte, measureEvery)))

	room = 0

	if _, err := keeper.Write([]byte("more")); !errors.Is(err, syscall.ENOSPC) || written.Len() != measureEvery {
		t.Errorf("%d bytes are written: %v", written.Len(), err)
	}
}

func TestAFolderDoesNotOfferAllThatIsFree(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()

	var disk unix.Statfs_t
	must(0, unix.Statfs(dir, &disk))
	free := int64(disk.Bavail) * int64(disk.Bsize) //nolint:unconvert // its type depends on the OS

	if err := folder(dir).check(t.Context(), free, 0); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a snapshot as large as the free space: %v", err)
	}
}
