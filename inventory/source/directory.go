package source

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// DirectoryOptions describe the folder.
type DirectoryOptions struct {
	Options
	// Path is the folder of the inventory. It and the folders above it may be symbolic links that
	// are replaced, as with ConfigMaps and git-sync.
	Path string
	// Quiet is how long nothing must change before a reading. The default is 500 ms. MaxQuiet is
	// how long a change waits for that at most. The default is 5 s.
	Quiet, MaxQuiet time.Duration
	// Rescan is how often the folder is read without a reported change, because network file
	// systems and overlays report none. The default is 1 m.
	Rescan time.Duration
	// Former is the file for the node files of the last good generation. The next process uses them
	// if the newest ones are refused.
	Former string
	// Credentials returns the paths of the files with the credentials of some nodes, which are usually outside of the
	// folder. A change of one makes a new generation, because what is kept for a generation has connected with them. It may be nil.
	Credentials func(folder string, nodes []inventory.Node) []string
}

// NewDirectory makes the source for an inventory in a folder. It reads nothing yet, and the folder
// need not exist.
//
// The digest of a generation includes every file of the folder, so a changed machine config makes a
// new generation. Except for schematic files and credentials, files elsewhere and files whose names begin with a dot are not included.
func NewDirectory(o DirectoryOptions) (*Source, error) {
	if o.Path == "" {
		return nil, errors.New("inventory source: no directory is configured: set its path")
	}
	folder, err := filepath.Abs(o.Path)
	if err != nil {
		return nil, fmt.Errorf("inventory source %s: %w; specify an absolute path", o.Path, err)
	}
	if o.Quiet < 0 || o.MaxQuiet < 0 || o.Rescan < 0 {
		return nil, fmt.Errorf("inventory source %s: quiet, maxQuiet and rescan must not be negative: omit them to use the defaults", o.Path)
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	o.Options = o.withDefaults()
	orElse(&o.MaxBytes, DefaultMaxBytesOfFolder)
	orElse(&o.Quiet, DefaultQuiet)
	orElse(&o.MaxQuiet, DefaultMaxQuiet)
	orElse(&o.Rescan, DefaultRescan)
	d := &directory{options: o, folder: folder, digester: digester{maxBytes: o.MaxBytes}, loader: inventory.NewLoader(folder), former: former{o.Former}}
	return newSource(folder, o.Options, d), nil
}

type directory struct {
	options  DirectoryOptions
	folder   string
	digester digester
	loader   *inventory.Loader
	former   former
	// loaded is the digest that the folder had when digest last asked the loader for its schematic files.
	loaded string
	// credentials are the files that the nodes of that reading name.
	credentials []string

	mu      sync.Mutex
	watched *watched // nil unless Run is running
}

func (d *directory) head(ctx context.Context) (*candidate, error) {
	watched := d.current()
	id, err := d.digest(ctx, watched)
	if err != nil {
		return nil, err
	}
	return &candidate{id: id, open: func(context.Context) (opened, error) {
		return opened{
			folder: d.folder,
			load: func() (*inventory.Tree, inventory.Findings, error) {
				tree, findings, _, err := d.loader.Reload()
				return tree, findings, err
			},
			confirm: func(ctx context.Context) error {
				now, err := d.digest(ctx, watched)
				if err == nil && now != id {
					err = errUnsettled
				}
				return err
			},
			keep: func() error {
				if err := d.former.save(id, d.folder, d.loader.Files(), d.loader.Schematics()); err != nil {
					d.options.Log.Warn("the inventory cannot be saved for the next start, which will need a valid one", "file", d.former.file, "error", err)
				}
				return nil
			},
		}, nil
	}}, nil
}

// digest also sets the watches.
func (d *directory) digest(ctx context.Context, watched *watched) (string, error) {
	real := d.folder
	var visit func(string)
	if watched != nil {
		real = watched.begin(d.folder)
		visit = watched.folder
		defer watched.end()
		for name := range d.loader.Schematics() { // before they are read, or an edit in between would go unnoticed
			watched.file(d.folder, name)
		}
	}
	id, err := d.digester.digest(ctx, real, visit)
	if errors.Is(err, errUnsettled) {
		return "", fmt.Errorf("read the inventory %s: %w; retry when the writes have finished", d.folder, errUnsettled)
	}
	if err != nil {
		return "", err
	}
	if id != d.loaded || len(d.loader.Schematics()) > 0 {
		tree, _, _, _ := d.loader.Reload() // the load of the generation reports an error
		if id != d.loaded && tree != nil && d.options.Credentials != nil {
			d.credentials = d.options.Credentials(d.folder, tree.Nodes)
		}
		d.loaded = id
	}
	files := d.loader.Schematics()
	if watched != nil {
		for _, name := range slices.AppendSeq(slices.Clone(d.credentials), maps.Keys(files)) {
			watched.file(d.folder, name)
		}
	}
	for i, path := range d.credentials { // by position, so that a copy of the repository has the same digest
		files[fmt.Sprint("\x00credentials ", i)], _ = input.Config.ReadBytes(path) // whoever needs the file reports an error
	}
	return withFiles(id, files), nil
}

func (d *directory) current() *watched {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.watched
}

func (d *directory) kept(context.Context) *candidate {
	id := d.former.id()
	if id == "" {
		return nil
	}
	return &candidate{id: id, open: func(context.Context) (opened, error) {
		return opened{folder: d.folder, load: d.former.load, former: true}, nil
	}}
}

func (d *directory) delay(int) time.Duration { return d.options.Rescan }

func (d *directory) settle() (quiet, longest time.Duration) {
	return d.options.Quiet, d.options.MaxQuiet
}

// lasting is false, because files outside of the folder may be corrected.
func (d *directory) lasting() bool { return false }

// watch waits for changes. If the system reports none, only the regular scans remain.
func (d *directory) watch(ctx context.Context, poke func()) error {
	w, err := newWatched(d.options.Log)
	if err != nil {
		d.options.Log.Warn("inventory changes are detected by polling only", "folder", d.folder, "every", d.options.Rescan, "error", err)
		<-ctx.Done()
		return nil
	}
	defer w.close()
	d.set(w)
	defer d.set(nil)
	poke() // the next reading sets the watches
	w.wait(ctx, poke)
	return nil
}

func (d *directory) set(w *watched) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.watched = w
}
