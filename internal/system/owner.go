package system

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// Only a run needs sudo, and the commands after it must still be able to use its state. So root follows two rules, and other
// users need none:
//
//   - What root writes into a folder belongs to the owner of that folder. Therefore a command with
//     sudo locks out neither a person nor the service.
//   - A folder that is created under sudo in a folder of root belongs to the person who called sudo.

// account is a user with a group. The zero value is root.
type account struct{ uid, gid int }

// sudoCaller returns who called sudo, or root if nobody did.
func sudoCaller() account {
	uid, errUID := strconv.Atoi(os.Getenv("SUDO_UID"))
	gid, errGID := strconv.Atoi(os.Getenv("SUDO_GID"))
	if errUID != nil || errGID != nil {
		return account{}
	}
	return account{uid, gid}
}

// CreateOwned creates a missing folder, and those above it, for their owner. It reports no error, because
// the code that opens the folder next says better what is wrong.
func CreateOwned(folder string, mode fs.FileMode) {
	if _, err := os.Lstat(folder); os.Geteuid() != 0 || !errors.Is(err, fs.ErrNotExist) {
		return
	}
	folder = filepath.Clean(folder)
	above, name := filepath.Dir(folder), filepath.Base(folder)
	if above != folder {
		CreateOwned(above, 0o755)
	}
	parent, to, err := open(above)
	if err != nil {
		return
	}
	defer func() { _ = parent.Close() }()
	if to.uid == 0 {
		to = sudoCaller()
	}
	if to.uid != 0 && unix.Mkdirat(int(parent.Fd()), name, uint32(mode)) == nil {
		_ = to.take(parent, name)
	}
}

// RestoreOwner gives root's files in a folder to the folder's owner. It only touches the entries that
// match a pattern, and what is below them, because the folder may contain files of other programs.
func RestoreOwner(folder string, patterns ...string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	dir, to, err := open(folder)
	if err != nil {
		return nil // nothing was written into a folder that cannot be opened
	}
	defer func() { _ = dir.Close() }()
	if to.uid == 0 {
		return nil
	}
	if err := to.takeMatches(dir, patterns...); err != nil {
		return fmt.Errorf("give the files in %s to the owner of that directory: %w", folder, err)
	}
	return nil
}

// open returns a folder and its owner.
func open(folder string) (*os.File, account, error) {
	dir, err := os.OpenFile(folder, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, account{}, err
	}
	var stat unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &stat); err != nil {
		return nil, account{}, errors.Join(err, dir.Close())
	}
	return dir, account{int(stat.Uid), int(stat.Gid)}, nil
}

func (a account) takeMatches(dir *os.File, patterns ...string) error {
	names, err := dir.Readdirnames(0)
	if err != nil {
		return err
	}
	for _, name := range names {
		ours := slices.ContainsFunc(patterns, func(pattern string) bool {
			match, _ := filepath.Match(pattern, name)
			return match
		})
		if !ours {
			continue
		}
		if err := a.take(dir, name); err != nil && !errors.Is(err, fs.ErrNotExist) { // temporary files come and go
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// take gives an entry of root, and those below it, to the account. The folder's owner can replace
// entries at any time, so take works on descriptors and follows no symbolic link. It leaves a file
// with several names alone, because that may be a hard link to a file of the system.
func (a account) take(dir *os.File, name string) error {
	entry, err := unix.Openat(int(dir.Fd()), name, OpenEntry|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(entry) }()
	var stat unix.Stat_t
	if err := unix.Fstat(entry, &stat); err != nil {
		return err
	}
	isFolder := stat.Mode&unix.S_IFMT == unix.S_IFDIR
	if stat.Uid == 0 && (isFolder || stat.Nlink == 1) {
		err = ChownEntry(entry, a.uid, a.gid)
	}
	if err != nil || !isFolder {
		return err
	}
	readable, err := unix.Openat(entry, ".", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	below := os.NewFile(uintptr(readable), name)
	return errors.Join(a.takeMatches(below, "*"), below.Close())
}
