package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// mount is a step in making the node's file tree. The target is below the new root.
type mount struct {
	source, target, kind string
	flags                uintptr
	options              string
}

func tmpfs(target string) mount { return mount{"tmpfs", target, "tmpfs", 0, "mode=755"} }

func bind(source, target string) mount { return mount{source, target, "", unix.MS_BIND, ""} }

// boot does what a container runtime does before it starts Talos. Its arguments are the shared
// layers of the root, the folder of this boot, and the node's disk. It starts when stdin ends.
func boot(args []string) error {
	if os.Getpid() != 1 || len(args) != 3 {
		return errors.New("only the Talos lab can start this program, in new namespaces")
	}
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		return err
	}
	unix.Umask(0o022)
	shared, this, disk := args[0], args[1], args[2]
	root := this + "/root"
	if err := copySysctls(this + "/sys"); err != nil {
		return err
	}
	mounts := []mount{
		{"overlay", "/", "overlay", 0, fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work,userxattr", shared, this)},
		tmpfs("/run"), tmpfs("/system"), tmpfs("/tmp"), tmpfs("/dev"), tmpfs("/dev/shm"), tmpfs("/etc/kubernetes"),
		{"devpts", "/dev/pts", "devpts", 0, "newinstance,ptmxmode=0666"},
		bind(root+"/dev/pts/ptmx", "/dev/ptmx"), bind("/dev/null", "/dev/kmsg"),
		bind(root+"/etc/cni", "/etc/cni"), bind(disk+"/var", "/var"), bind(disk+"/state", "/system/state"),
		{"sysfs", "/sys", "sysfs", 0, ""},
		{"", "/sys", "", unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY, ""},
		{"cgroup2", "/sys/fs/cgroup", "cgroup2", 0, ""},
		{"proc", "/proc", "proc", 0, ""},
		bind(this+"/cmdline", "/proc/cmdline"), bind(this+"/sys", "/proc/sys"), bind("/proc/sys/net", "/proc/sys/net"),
	}
	for _, device := range []string{"null", "zero", "full", "random", "urandom", "tty"} {
		mounts = append(mounts, bind("/dev/"+device, "/dev/"+device))
	}
	for _, m := range mounts {
		if err := m.make(root); err != nil {
			return fmt.Errorf("mounting %s on %s: %w", m.source, m.target, err)
		}
	}
	if err := enter(root); err != nil {
		return fmt.Errorf("changing the root: %w", err)
	}
	return unix.Exec("/sbin/init", []string{"/sbin/init"}, os.Environ())
}

func (m mount) make(root string) error {
	target := root + m.target
	if _, err := os.Stat(target); err != nil {
		if source, _ := os.Stat(m.source); m.flags == unix.MS_BIND && source != nil && !source.IsDir() {
			err = os.WriteFile(target, nil, 0o644)
		} else {
			err = os.MkdirAll(target, 0o755)
		}
		if err != nil {
			return err
		}
	}
	return unix.Mount(m.source, target, m.kind, m.flags, m.options)
}

// enter makes root the root, and drops the lab's file tree (pivot_root(2), "NOTES").
func enter(root string) error {
	if err := os.Chdir(root); err != nil {
		return err
	}
	if err := unix.PivotRoot(".", "."); err != nil {
		return err
	}
	name, err := os.ReadFile("etc/hostname")
	return errors.Join(err, unix.Unmount(".", unix.MNT_DETACH), os.Chdir("/"), unix.Sethostname(name))
}

// copySysctls makes the files that cover /proc/sys. Talos and the kubelet write sysctls that belong
// to the host, and so they get copies. Those of the network are the node's own, and stay real.
func copySysctls(to string) error {
	err := filepath.WalkDir("/proc/sys", func(path string, entry fs.DirEntry, err error) error {
		target := to + strings.TrimPrefix(path, "/proc/sys")
		switch {
		case err != nil:
			return err
		case path == "/proc/sys/net", path == "/proc/sys/fs/binfmt_misc":
			return cmp.Or(os.MkdirAll(target, 0o755), fs.SkipDir)
		case entry.IsDir():
			return os.MkdirAll(target, 0o755)
		}
		value, _ := os.ReadFile(path) // some are only for root, or write-only
		return os.WriteFile(target, value, 0o644)
	})
	if err != nil {
		return fmt.Errorf("copying the sysctls: %w", err)
	}
	// Each read of uuid gives a new one.
	return os.Rename(to+"/kernel/random/uuid", to+"/kernel/random/boot_id")
}
