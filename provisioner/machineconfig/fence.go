package machineconfig

import (
	"crypto/sha256"
	"errors"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// The only errors of a compare.Proposal. A commit can make any other one depend on a secret.
var (
	ErrProposedCommand   = errors.New("its machine config needs a command, and an unmerged commit runs none")
	ErrProposedHostFile  = errors.New("its machine config needs a file outside the repository that the commit in use does not read")
	ErrProposedEncrypted = errors.New("its machine config needs an encrypted file that is new, changed or moved, and an unmerged commit decrypts none")
	ErrProposedTemplate  = errors.New("its machine config needs a new or changed template, which would get secret data")
	ErrProposedInvalid   = errors.New("its machine config cannot be rendered: `provision inventory validate` shows why")
)

// TrustedInput is one use of a file: a reference that leads to a path, or the content of a path.
type TrustedInput struct {
	field, written, path string
	content              digest
}

// Fence keeps an untrusted commit from the secrets of this host. Without a root, it collects what the trusted commit reads. A
// nil fence allows everything.
type Fence struct {
	Root, Folder string
	Trusted      map[TrustedInput]bool
}

// checkLocation refuses commands, and the files of the host that the trusted commit does not name in the same words. A
// checkout has no symbolic link that leads out of it, so paths can be compared as text.
func (f *Fence) checkLocation(r inventory.Reference, l Location) error {
	reference := TrustedInput{field: r.Field, written: r.Written, path: l.Path}
	switch {
	case f == nil:
	case f.Root == "":
		f.Trusted[reference] = filepath.IsAbs(r.Written) // only then is its content treated as secret
	case l.Command != nil:
		return ErrProposedCommand
	case !isBelow(f.Root, l.Path) && !f.Trusted[reference]:
		return ErrProposedHostFile
	}
	return nil
}

// checkContent reports whether the trusted commit reads the same bytes from the same place. It refuses any other encrypted
// file, because that names the server with its key, and may be another cluster's.
func (f *Fence) checkContent(field string, l Location, data []byte) (trusted bool, err error) {
	if f == nil {
		return true, nil
	}
	relative, _ := filepath.Rel(f.Folder, l.Path) // "" is no path of a trusted file
	inside := TrustedInput{field: field, path: relative, content: sha256.Sum256(data)}
	outside := TrustedInput{field: field, path: l.Path, content: inside.content}
	switch {
	case f.Root == "":
		f.Trusted[inside], f.Trusted[outside] = true, true
		return true, nil
	case isBelow(f.Root, l.Path):
		trusted = f.Trusted[inside]
	default:
		trusted = f.Trusted[outside]
	}
	if !trusted && input.Encrypted(data) {
		return false, ErrProposedEncrypted
	}
	return trusted, nil
}

// checkTemplate keeps secret data from a template that the commit has written. It could spell a secret out, in keys or in
// whether it fails.
func checkTemplate(p Part, d nodeData) error {
	if p.untrusted && slices.ContainsFunc(d, func(source dataSource) bool { return source.Protected }) {
		return ErrProposedTemplate
	}
	return nil
}
