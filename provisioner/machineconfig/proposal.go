package machineconfig

import (
	"crypto/sha256"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// The only errors of a Proposal. A commit can make any other one depend on a secret.
var (
	errProposedCommand   = errors.New("its machine config needs a command, and an unmerged commit runs none")
	errProposedHostFile  = errors.New("its machine config needs a file outside the repository that the commit in use does not read")
	errProposedEncrypted = errors.New("its machine config needs an encrypted file that is new, changed or moved, and an unmerged commit decrypts none")
	errProposedTemplate  = errors.New("its machine config needs a new or changed template, which would get secret data")
	errProposedInvalid   = errors.New("its machine config cannot be rendered: `provision inventory validate` shows why")
)

// Proposal reads the machine configs of an untrusted commit. It is safe for concurrent use.
type Proposal struct{ source Source }

// Propose returns the reader for an untrusted inventory in folder, whose repository is in root. s and inUse are the trusted
// inventory and its nodes of one cluster. The proposal gets only the secrets that these nodes read, in the same way.
func (s Source) Propose(inUse []inventory.Node, root, folder string) Proposal {
	trusted := map[trustedInput]bool{}
	s.fence = &fence{folder: s.Inventory, trusted: trusted}
	for _, n := range inUse {
		_, _, _ = s.read(n) // what cannot be read is not trusted
	}
	return Proposal{Source{Inventory: folder, Registry: s.Registry, fence: &fence{root: root, folder: folder, trusted: trusted}}}
}

// Read is like Source.Read. Its errors are fixed texts.
func (p Proposal) Read(n inventory.Node) (c Config, ok bool, err error) {
	if c, ok, err = p.source.Read(n); err == nil {
		return c, ok, nil
	}
	for _, known := range []error{errProposedCommand, errProposedHostFile, errProposedEncrypted, errProposedTemplate} {
		if errors.Is(err, known) {
			return Config{}, false, known
		}
	}
	return Config{}, false, errProposedInvalid
}

// trustedInput is one use of a file: a reference that leads to a path, or the content of a path.
type trustedInput struct {
	field, written, path string
	content              digest
}

// fence keeps an untrusted commit from the secrets of this host. Without a root, it collects what the trusted commit reads. A
// nil fence allows everything.
type fence struct {
	root, folder string
	trusted      map[trustedInput]bool
}

// checkLocation refuses commands, and the files of the host that the trusted commit does not name in the same words. A
// checkout has no symbolic link that leads out of it, so paths can be compared as text.
func (f *fence) checkLocation(r inventory.Reference, l Location) error {
	reference := trustedInput{field: r.Field, written: r.Written, path: l.Path}
	switch {
	case f == nil:
	case f.root == "":
		f.trusted[reference] = filepath.IsAbs(r.Written) // only then is its content treated as secret
	case l.Command != nil:
		return errProposedCommand
	case !isBelow(f.root, l.Path) && !f.trusted[reference]:
		return errProposedHostFile
	}
	return nil
}

// checkContent reports whether the trusted commit reads the same bytes from the same place. It refuses any other encrypted
// file, because that names the server with its key, and may be another cluster's.
func (f *fence) checkContent(field string, l Location, data []byte) (trusted bool, err error) {
	if f == nil {
		return true, nil
	}
	relative, _ := filepath.Rel(f.folder, l.Path) // "" is no path of a trusted file
	inside := trustedInput{field: field, path: relative, content: sha256.Sum256(data)}
	outside := trustedInput{field: field, path: l.Path, content: inside.content}
	switch {
	case f.root == "":
		f.trusted[inside], f.trusted[outside] = true, true
		return true, nil
	case isBelow(f.root, l.Path):
		trusted = f.trusted[inside]
	default:
		trusted = f.trusted[outside]
	}
	if !trusted && input.Encrypted(data) {
		return false, errProposedEncrypted
	}
	return trusted, nil
}

// checkTemplate keeps secret data from a template that the commit has written. It could spell a secret out, in keys or in
// whether it fails.
func checkTemplate(p part, d nodeData) error {
	if p.untrusted && slices.ContainsFunc(d, func(source dataSource) bool { return source.protected }) {
		return errProposedTemplate
	}
	return nil
}

// SchemaKeys returns the keys of a drift with their paths cut down to the kinds and field names of Talos. The names of documents
// and the keys of maps are left out, so nothing in them comes from either config.
func (d Drift) SchemaKeys() []Key {
	if d.compared == nil || len(d.compared.found) == 0 {
		return d.Keys // they have no path from a config
	}
	keys := make([]Key, 0, len(d.Keys))
	for i, found := range d.compared.found {
		k := d.Keys[i]
		path, whole := schemaPath(found.place)
		if k.Path = path; !whole {
			k.Change = changed
		}
		if !slices.Contains(keys, k) {
			keys = append(keys, k)
		}
	}
	return append(keys, d.Keys[len(d.compared.found):]...) // the number of moves
}

// schemaPath returns the beginning of a place that Talos defines, and whether that is all of it.
func schemaPath(p place) (_ string, whole bool) {
	if !isKnown(p.kind) {
		return "a document of an unknown kind", false
	}
	var path []string
	if p.kind != mainKind {
		path = append(path, p.kind)
	}
	for i, key := range p.path {
		if !isField(place{p.kind, p.path[:i+1]}) {
			return strings.Join(path, "."), false
		}
		path = append(path, key)
	}
	return strings.Join(path, "."), true
}
