package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/job/backup/unpack"
)

// Remains saves the databases that a restore is about to wipe. Each may be the last copy of the newest data.
type Remains struct {
	repository *Repository
	keys       *agekeys.Keyring
}

// Remains returns an agekeys.ErrNoIdentity unless the operator can decrypt the copies. publicKeys replace backup.recipients, if
// there are any.
func (r *Repository) Remains(publicKeys []string, keys *agekeys.Keyring) (_ Remains, err error) {
	own := *r
	if len(publicKeys) > 0 {
		own.publicKeys, own.encrypts, own.keyErr = publicKeys, true, nil
	}
	if own.keyErr != nil {
		return Remains{}, fmt.Errorf("%w: %w", agekeys.ErrNoIdentity, own.keyErr)
	}
	if len(own.publicKeys) > 0 {
		own.recipients, err = keys.Prove(own.publicKeys)
	}
	return Remains{&own, keys}, err
}

// Save returns only after it has read the copy back from the storage (I21). Its error is that of write, or an ErrStorage.
func (r Remains) Save(ctx context.Context, node string, write func(io.Writer) error) (location string, err error) {
	written := sha256.New()
	location, err = r.repository.saveRemains(ctx, node, func(to io.Writer) error {
		written.Reset()
		return write(io.MultiWriter(to, written))
	})
	if err != nil {
		return "", err
	}
	if err := r.readBack(ctx, path.Base(location), written.Sum(nil)); err != nil {
		return "", storageError{fmt.Errorf("read %s back: %w", location, err)}
	}
	return location, nil
}

func (r Remains) readBack(ctx context.Context, name string, sum []byte) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	stored, err := r.repository.storage.open(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = stored.Close() }()
	plain, err := unpack.Open(stored, r.keys)
	if err != nil {
		return err
	}
	defer func() { _ = plain.Close() }()
	read := sha256.New()
	if _, err := io.Copy(read, cancellable{ctx.Err, plain}); err != nil {
		return err
	}
	if !bytes.Equal(read.Sum(nil), sum) {
		return errors.New("it differs from what was written")
	}
	return nil
}
