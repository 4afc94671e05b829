package backup

import (
	"fmt"
	"io"
	"math"
	"syscall"

	"github.com/dustin/go-humanize"

	"github.com/talos-provision/provision/internal/system"
)

const (
	// A folder leaves a tenth of its file system free, and at most maxReserve, because the state may be on the same one.
	maxReserve = 1 << 30
	// measureEvery is how many bytes are written before the room is measured again, which other programs may have taken.
	measureEvery = 4 << 20
)

// measureRoom returns how many bytes a folder can take before the reserve. It is negative if that is in use already.
func measureRoom(dir string) int64 {
	disk, err := system.MeasureDisk(dir)
	if err != nil || disk.Size == 0 { // only a write can tell
		return math.MaxInt64
	}

	return disk.Free - min(disk.Size/10, maxReserve)
}

func checkRoom(room, needed int64) error {
	if needed <= room {
		return nil
	}

	missing := humanize.IBytes(uint64(needed - room)) //nolint:gosec // it is positive

	return fmt.Errorf("%w (at least %s more are needed, so that a reserve stays free)", syscall.ENOSPC, missing)
}

// reserveKeeper fails like a full disk before a write would use the reserve.
type reserveKeeper struct {
	to      io.Writer
	measure func() (room int64)
	// allowed is how many bytes may be written without measuring.
	allowed int64
}

func (k *reserveKeeper) Write(p []byte) (int, error) {
	size := int64(len(p))

	if size > k.allowed {
		room := k.measure()
		if err := checkRoom(room, size); err != nil {
			return 0, err
		}

		k.allowed = min(room, measureEvery)
	}

	k.allowed -= size

	return k.to.Write(p)
}
