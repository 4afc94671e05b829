package bundlefile

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

// Storage says where new keys go, and who can read them. Its JSON is stable.
type Storage struct {
	Protection protection.Level `json:"protection"`
	// Recipients are the master keys of sops. Added and Removed compare them with those of the file as it is.
	Recipients []string `json:"recipients,omitempty"`
	Added      []string `json:"addedRecipients,omitempty"`
	Removed    []string `json:"removedRecipients,omitempty"`
	// Threshold is the number of key groups that must decrypt together, if there are several.
	Threshold int `json:"threshold,omitempty"`
	// Copy is the recovery copy, outside of the working tree.
	Copy string `json:"copy,omitempty"`
}

// PlanWrite returns how Write would store a bundle, or why it would refuse. It writes nothing.
func (f *File) PlanWrite(ctx context.Context, b *rotation.Bundle) (Storage, error) {
	_, storage, err := f.prepare(ctx, b)
	return storage, err
}

// Write replaces the bundle, unless somebody else has changed the file since it was read. The recovery copy comes first,
// because a daemon may roll the file out at once (I25).
func (f *File) Write(ctx context.Context, b *rotation.Bundle) error {
	stored, storage, err := f.prepare(ctx, b)
	if err != nil {
		return err
	}
	if now, err := fileset.Read(f.Path); err != nil || !bytes.Equal(now, f.stored) {
		return cmp.Or(err, fmt.Errorf("%s has changed while this command ran: run it again", f.Path))
	}
	if err := f.saveCopy(storage.Copy, b, stored); err != nil {
		return fmt.Errorf("keep a recovery copy of %s: %w: %s", f.Path, err, copyHint)
	}
	if err := fileset.WriteSecret(ctx, f.Path, f.stored, stored); err != nil {
		return err
	}
	f.Bundle, f.stored = b, stored
	return nil
}

func (f *File) prepare(ctx context.Context, b *rotation.Bundle) (stored []byte, s Storage, err error) {
	plain, err := b.Marshal()
	if err != nil {
		return nil, s, err
	}
	if stored, err = encode(ctx, f.Path, f.stored, plain); err != nil {
		return nil, s, err
	}
	if b == f.Bundle && sops.HaveSameKeys(stored, f.stored) {
		stored = f.stored // encrypting it again would call for another commit
	}
	s = Storage{
		Protection: protection.Of(ctx, f.Path, stored), Recipients: sops.Recipients(stored), Threshold: sops.Threshold(stored),
		Added: sops.RecipientsBeyond(stored, f.stored), Removed: sops.RecipientsBeyond(f.stored, stored),
	}
	if s.Protection == protection.Untracked { // the writer adds it to .gitignore
		s.Protection = protection.Ignored
	}
	s.Copy, err = f.chooseCopy(b)
	return stored, s, err
}

// encode returns what to store in place of a file's old content, or why the file must not get new keys.
func encode(ctx context.Context, path string, old, plain []byte) ([]byte, error) {
	if !input.Encrypted(old) {
		return plain, fileset.File{Path: path, After: plain, Secret: true}.Check(ctx)
	}
	stored, err := sops.Rewrite(ctx, path, old, plain)
	if err == nil {
		err = sops.CheckRecipients(path, stored)
	}
	if err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", path, err)
	}
	return stored, nil
}

// Replace gives another file with credentials a new content, by the rules for the bundle.
func Replace(ctx context.Context, path string, plain []byte) error {
	old, err := input.Config.ReadBytes(path)
	if err != nil {
		return err
	}
	stored, err := encode(ctx, path, old, plain)
	if err != nil {
		return err
	}
	return fileset.WriteSecret(ctx, path, old, stored)
}

// CheckReplace returns why Replace would refuse a file.
func CheckReplace(ctx context.Context, path string) error {
	old, err := input.Config.ReadBytes(path)
	if err == nil {
		_, err = encode(ctx, path, old, []byte("key: sample\n"))
	}
	return err
}
