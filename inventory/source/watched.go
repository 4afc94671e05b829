package source

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/fsnotify/fsnotify"
)

// watched are the folders with a watch: all folders of the tree, and the folders that contain a
// part of the path to it.
type watched struct {
	log     *slog.Logger
	watcher *fsnotify.Watcher

	mu      sync.Mutex
	folders map[string]fs.FileInfo // with a watch, by path
	tree    map[string]bool        // of the last walk; every name in them counts
	way     map[string]bool        // paths that lead to the tree; only these names count
	seen    map[string]bool        // in this walk
	failed  bool                   // a watch could not be set, which is reported once
}

func newWatched(log *slog.Logger) (*watched, error) {
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return nil, err
	}
	return &watched{log: log, watcher: watcher, folders: map[string]fs.FileInfo{}}, nil
}

func (w *watched) close() { _ = w.watcher.Close() }

// begin begins a walk, and returns the real path of the tree. It watches the path to the tree
// first, so that a replacement during the walk is noticed.
func (w *watched) begin(folder string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.way, w.tree, w.seen = map[string]bool{}, map[string]bool{}, map[string]bool{}
	return resolvePath(folder, w.watchElement)
}

// folder is called for each folder of the tree.
func (w *watched) folder(path string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tree[path] = true
	w.add(path, true)
}

// file watches the path to a file, which may be outside of the tree. A relative name begins in folder.
func (w *watched) file(folder, name string) {
	if !filepath.IsAbs(name) {
		name = filepath.Join(folder, name)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	resolvePath(name, w.watchElement)
}

func (w *watched) watchElement(path string) {
	w.way[path] = true
	w.add(filepath.Dir(path), false)
}

// end ends a walk, and removes the watches of folders that were not in it.
func (w *watched) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for path := range w.folders {
		if !w.seen[path] {
			w.remove(path)
		}
	}
}

// add sets a watch, unless this very folder has one.
func (w *watched) add(path string, needed bool) {
	w.seen[path] = true
	info, err := os.Lstat(path)
	if err != nil {
		return // it is gone, and the folder above reports that
	}
	if last, there := w.folders[path]; there {
		if os.SameFile(last, info) {
			return
		}
		w.remove(path)
	}
	err = w.watcher.Add(path)
	switch {
	case err == nil:
		w.folders[path] = info
	case needed && !w.failed:
		w.failed = true
		w.log.Warn("an inventory directory cannot be watched and is polled instead; raise fs.inotify.max_user_watches", "folder", path, "error", err)
	}
}

func (w *watched) remove(path string) {
	_ = w.watcher.Remove(path) // the system may have removed it with the folder
	delete(w.folders, path)
}

// wait calls poke for each change until the context ends.
func (w *watched) wait(ctx context.Context, poke func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case event, open := <-w.watcher.Events:
			if !open {
				return
			}
			if w.counts(event) {
				poke()
			}
		case err, open := <-w.watcher.Errors:
			if !open {
				return
			}
			w.log.Debug("file system events for the inventory were lost", "error", err)
			poke()
		}
	}
}

// counts reports whether an event matters. It also forgets a removed folder, whose watch the system
// has removed.
func (w *watched) counts(event fsnotify.Event) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if event.Has(fsnotify.Remove) || event.Has(fsnotify.Rename) {
		if _, there := w.folders[event.Name]; there {
			w.remove(event.Name)
		}
	}
	return w.tree[event.Name] || w.tree[filepath.Dir(event.Name)] || w.way[event.Name]
}

// maxLinks limits the symbolic links on the way to a folder, like the kernel.
const maxLinks = 40

// resolvePath returns where an absolute path leads. It visits each element before it reads it, so that a watch set by
// visit reports every replacement of a link that the result does not reflect.
func resolvePath(path string, visit func(element string)) string {
	const root = string(filepath.Separator)
	split := func(p string) []string { return strings.Split(filepath.Clean(p), root) }
	here, rest := root, split(path)
	for links := 0; len(rest) > 0; {
		name := rest[0]
		rest = rest[1:]
		switch name {
		case "", ".":
			continue
		case "..":
			here = filepath.Dir(here)
			continue
		}
		next := filepath.Join(here, name)
		visit(next)
		target, err := os.Readlink(next)
		if err != nil { // not a link, or missing
			here = next
			continue
		}
		if links++; links > maxLinks {
			return path
		}
		if filepath.IsAbs(target) {
			here = root
		}
		rest = append(split(target), rest...)
	}
	return here
}
