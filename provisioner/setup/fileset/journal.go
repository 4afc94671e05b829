package fileset

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

func journalIn(dir string) string { return filepath.Join(dir, ".provision-journal", "files") }

// IsUnfinished reports whether a set with its journal in dir may be written in part.
func IsUnfinished(dir string) bool {
	_, err := os.Lstat(journalIn(dir))
	return err == nil
}

// beginJournal stores relative paths, so that the journal in a copy of the repository means the files of that copy.
func beginJournal(dir string, files []File) (scratchDir, error) {
	files = slices.Clone(files)
	for i, f := range files {
		files[i].Path, _ = filepath.Rel(checkout.Resolved(dir), checkout.Resolved(f.Path)) // both are absolute
	}
	content, err := json.Marshal(files) //nolint:gosec // the journal is as private as the files
	if err != nil {
		return scratchDir{}, err
	}
	journal, err := lockScratch(filepath.Dir(journalIn(dir)))
	if err != nil {
		return journal, err
	}
	if err := (File{Path: journalIn(dir), After: content, Secret: true}).replace(); err != nil {
		return journal, errors.Join(err, journal.Close())
	}
	return journal, nil
}

// Finish completes the set that a killed command has begun in dir, and returns the files that were left. It does not take the
// set back, because nodes may have its keys by now. A set of which no file is written is dropped.
func Finish(ctx context.Context, dir string) (written []string, err error) {
	if !IsUnfinished(dir) {
		return nil, nil
	}
	journal, err := lockScratch(filepath.Dir(journalIn(dir)))
	if err != nil {
		return nil, fmt.Errorf("write to %s: %w", dir, err)
	}
	if written, err = replay(ctx, dir); err != nil {
		_ = journal.Close()
		return written, fmt.Errorf("finish the files of an interrupted command: %w; to keep them as they are, review `git status` and run `%s`",
			err, wording.Command("rm", "-r", journal.Name()))
	}
	journal.remove()
	return written, nil
}

func replay(ctx context.Context, dir string) (written []string, err error) {
	files, err := readJournal(ctx, dir)
	if err != nil {
		return nil, err
	}
	var left []File
	for _, f := range files {
		_ = os.RemoveAll(scratchOf(f.Path)) // git ignores what stays
		if !hasContent(f.Path, f.After) {
			left = append(left, f)
		}
	}
	if len(left) == len(files) {
		return nil, nil
	}
	for _, f := range left {
		if !hasContent(f.Path, f.Before) {
			return nil, fmt.Errorf("%s has changed since", f.Path)
		}
	}
	for _, f := range left {
		if err := new(newDirs).create(filepath.Dir(f.Path), dirMode); err != nil {
			return written, err
		}
		if err := f.apply(ctx); err != nil {
			return written, err
		}
		written = append(written, f.Path)
	}
	return written, nil
}

func readJournal(ctx context.Context, dir string) (files []File, err error) {
	path := journalIn(dir)
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	// One from a commit could write any file of this user.
	level := protection.Of(ctx, path, nil)
	if !info.Mode().IsRegular() || level != protection.Ignored && level != protection.NoRepository {
		return nil, fmt.Errorf("%s comes from a commit", path)
	}
	content, err := Read(path)
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(content, &files) != nil {
		return nil, fmt.Errorf("%s is damaged", path)
	}
	for i, f := range files {
		files[i].Path = filepath.Join(checkout.Resolved(dir), f.Path)
	}
	return files, nil
}
