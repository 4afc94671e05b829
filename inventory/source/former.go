package source

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"github.com/talos-provision/provision/inventory"
)

// former is the file with the node files of a folder's last good generation, for the next process.
// Of the files to which the nodes refer it only contains schematics, and no machine configs with their keys.
type former struct {
	file string // "" keeps nothing
}

// save replaces the saved files with those of a generation.
func (f former) save(id, folder string, names []string, schematics map[string][]byte) (err error) {
	if f.file == "" {
		return nil
	}
	root, err := os.OpenRoot(folder)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	next, err := renameio.NewPendingFile(f.file, renameio.WithTempDir(filepath.Dir(f.file)), renameio.WithPermissions(0o600))
	if err != nil {
		return err
	}
	defer func() { _ = next.Cleanup() }()
	archive := zip.NewWriter(next)
	err = archive.SetComment(id)
	for _, name := range names {
		if err == nil {
			err = add(archive, root, name)
		}
	}
	for name, content := range schematics {
		if err == nil {
			err = put(archive, keptSchematic(name), bytes.NewReader(content))
		}
	}
	if err = errors.Join(err, archive.Close()); err != nil {
		return err
	}
	return next.CloseAtomicallyReplace()
}

func add(archive *zip.Writer, root *os.Root, name string) error {
	from, err := root.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	return put(archive, name, from)
}

// keptSchematic returns the name of a schematic file in the archive. The inventory skips names with a dot.
func keptSchematic(name string) string {
	return fmt.Sprintf(".schematics/%x", sha256.Sum256([]byte(name)))
}

func put(archive *zip.Writer, name string, from io.Reader) error {
	to, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store})
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return err
}

// id returns the ID of the saved generation, or "".
func (f former) id() string {
	archive, err := zip.OpenReader(f.file)
	if err != nil {
		return ""
	}
	defer func() { _ = archive.Close() }()
	return archive.Comment
}

func (f former) load() (tree *inventory.Tree, findings inventory.Findings, err error) {
	archive, err := zip.OpenReader(f.file)
	if err != nil {
		return nil, nil, fmt.Errorf("read the last good inventory from %s: %w", f.file, err)
	}
	defer func() { _ = archive.Close() }()
	folder, err := os.MkdirTemp(filepath.Dir(f.file), "inventory-")
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	if err := os.CopyFS(folder, archive); err != nil {
		return nil, nil, fmt.Errorf("unpack the last good inventory from %s: %w", f.file, err)
	}
	return inventory.LoadWith(folder, func(name string) ([]byte, error) { return inventory.SchematicsOf(folder)(keptSchematic(name)) })
}
