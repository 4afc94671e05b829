package store

import (
	"fmt"
	"log/slog"
	"os"

	"go.etcd.io/bbolt"
)

// Commits overwrite the two meta pages in turn. If one of them is invalid, bbolt silently uses the other, which may be one
// transaction older. Nothing in the file tells a commit that a power cut has torn, and that no caller has seen succeed, from
// later damage. So the state must open in both cases, and must not lose what protects a machine in either (I11, I19).

// copyMetaPage commits an empty transaction, after which both meta pages describe the same content.
func (b *boltDB) copyMetaPage() error {
	return guard(func() error { return b.db.Update(func(*bbolt.Tx) error { return nil }) })
}

// checkMetaPages warns of an invalid meta page, and repairs it if the state is open for writing. It needs the file's lock,
// because another writer may be in the middle of that page.
func (b *boltDB) checkMetaPages(log *slog.Logger) error {
	f, err := os.Open(b.path)
	if err != nil {
		return fmt.Errorf("read the meta pages of the state %s: %w", b.path, err)
	}

	_, isFirstValid := readMeta(f, 0)
	_, isSecondValid := readMeta(f, int64(b.db.Info().PageSize))
	if err := f.Close(); err != nil || isFirstValid && isSecondValid {
		return err
	}

	log.Warn("a meta page of the state is invalid, as after a power cut during a write, so the state may have fallen back "+
		"to the transaction before its last; if there was no power cut, check the disk", "state", b.path)

	if b.db.IsReadOnly() {
		b.lacksMetaPage = true

		return nil
	}

	if err := b.copyMetaPage(); err != nil {
		return fmt.Errorf("repair a meta page of the state %s: %w; %s", b.path, err, advice(b.path, err, adviceOnDamage))
	}

	return nil
}
