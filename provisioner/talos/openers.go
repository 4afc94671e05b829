package talos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"golang.org/x/sync/errgroup"
)

// processesAtOnce bounds the load on the node.
const processesAtOnce = 8

// probers are the commands of Talos that open every disk for a moment. So do their children, and machined itself.
var probers = []string{"udevd", "systemd-udevd", "(udev-worker)"}

// procScan collects from /proc what uses block devices. Talos' own checks miss a process that has opened one without O_EXCL.
type procScan struct {
	c     *session
	stack *blockStack

	mu                sync.Mutex
	mounts, processes uses
	// bound are the devices by the paths to which their nodes are bind-mounted.
	bound map[string]string
	// namespaces have the lowest PID whose mounts were read, by mount namespace.
	namespaces map[string]int32
	failures   map[int32]error
}

// readOpeners returns the mount points of the devices in all namespaces, and the processes that have them open.
func readOpeners(ctx context.Context, c *session, host string, stack *blockStack) (mounts, processes uses, err error) {
	s := &procScan{c: c, stack: stack, mounts: uses{}, processes: uses{}, bound: map[string]string{}, namespaces: map[string]int32{}, failures: map[int32]error{}}
	if err := s.scanProcesses(ctx); err != nil {
		return nil, nil, callError(ctx, "reading the open files and mounts", host, err)
	}
	if err := s.scanLoops(ctx); err != nil {
		return nil, nil, callError(ctx, "reading the loop devices", host, err)
	}
	for device, h := range stack.holders {
		if h.Kind == zfsPool {
			s.processes.add(device, "the imported ZFS pool "+h.Name)
		}
	}
	return s.mounts, s.processes, nil
}

func (s *procScan) list(ctx context.Context) (map[int32]*machine.ProcessInfo, error) {
	answer, err := s.c.Processes(ctx)
	all := map[int32]*machine.ProcessInfo{}
	for _, message := range answer.GetMessages() {
		for _, p := range message.GetProcesses() {
			all[p.GetPid()] = p
		}
	}
	return all, err
}

func (s *procScan) scanProcesses(ctx context.Context) error {
	all, err := s.list(ctx)
	if err != nil {
		return err
	}
	var work errgroup.Group
	work.SetLimit(processesAtOnce)
	for _, pid := range slices.Sorted(maps.Keys(all)) {
		p := all[pid]
		work.Go(func() error {
			err := s.scanMounts(ctx, pid)
			if err == nil && !isProber(p, all[p.GetPpid()]) {
				err = s.scanFiles(ctx, p)
			}
			if err != nil {
				s.locked(func() { s.failures[pid] = err })
			}
			return nil
		})
	}
	if err := work.Wait(); err != nil || len(s.failures) == 0 {
		return err
	}
	// The files of a process that exits fail in several ways, so only its absence tells.
	if all, err = s.list(ctx); err != nil {
		return err
	}
	for pid, failure := range s.failures {
		if all[pid] != nil {
			return failure
		}
	}
	return nil
}

func isProber(p, parent *machine.ProcessInfo) bool {
	return p.GetPid() == 1 || p.GetPpid() == 1 && p.GetCommand() == "lvm" ||
		slices.Contains(probers, p.GetCommand()) || slices.Contains(probers, parent.GetCommand())
}

func (s *procScan) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// readSymlinks returns the targets of the links in a folder by their names, without those that have gone meanwhile.
func readSymlinks(ctx context.Context, c *session, folder string) (map[string]string, error) {
	files, err := receiveAll(c.MachineService().List(ctx, &machine.ListRequest{Root: folder}))
	targets := map[string]string{}
	for _, f := range files {
		if failure := errors.New(f.GetError()); f.GetError() != "" && !isMissingFile(failure) {
			return nil, failure
		}
		targets[path.Base(f.GetName())] = f.GetLink()
	}
	return targets, err
}

func (s *procScan) scanFiles(ctx context.Context, p *machine.ProcessInfo) error {
	files, err := readSymlinks(ctx, s.c, fmt.Sprintf("/proc/%d/fd", p.GetPid()))
	s.locked(func() {
		for _, file := range files {
			if device := s.deviceAt(file); device != "" {
				s.processes.add(device, fmt.Sprintf("%s (PID %d)", p.GetCommand(), p.GetPid()))
			}
		}
	})
	return err
}

// deviceAt returns the block device with the path that the kernel shows for an open file, or "".
func (s *procScan) deviceAt(file string) string {
	if device := s.stack.resolve(strings.TrimSuffix(file, " (deleted)")); s.stack.devices[device] != nil {
		return device
	}
	return ""
}

// scanMounts always reads the first process of a namespace, because a later one in a chroot sees only some of its mounts.
// It marks a namespace only after it has read it, because the process may exit before.
func (s *procScan) scanMounts(ctx context.Context, pid int32) error {
	namespaces, err := readSymlinks(ctx, s.c, fmt.Sprintf("/proc/%d/ns", pid))
	namespace, known := namespaces["mnt"], false
	s.locked(func() { known = s.namespaces[namespace] != 0 && s.namespaces[namespace] < pid })
	if err != nil || known {
		return err
	}
	text, err := readText(ctx, s.c, fmt.Sprintf("/proc/%d/mountinfo", pid))
	if err != nil {
		return err
	}
	mounts, err := parseMountinfo(text)
	if err != nil {
		return fmt.Errorf("parsing /proc/%d/mountinfo: %w", pid, err)
	}
	s.locked(func() {
		if namespace != "" && len(mounts) > 0 {
			s.namespaces[namespace] = min(pid, cmp.Or(s.namespaces[namespace], pid))
		}
		for _, m := range mounts {
			s.noteMount(m)
		}
	})
	return nil
}

func (s *procScan) noteMount(m mount) {
	for device, spec := range s.stack.devices {
		if m.number == fmt.Sprintf("%d:%d", spec.Major, spec.Minor) {
			s.mounts.add(device, m.point)
		}
	}
	// Btrfs has a device number of its own.
	if device := s.deviceAt(m.source); device != "" {
		s.mounts.add(device, m.point)
	}
	// The kubelet binds the node of a block volume to a file, and the pod gets it under any name (kubernetes, pkg/volume/util/volumepathhandler).
	if device := s.deviceAt("/dev" + m.root); device != "" && m.filesystem == "devtmpfs" {
		s.mounts.add(device, m.point)
		s.bound[m.point] = device
	}
}

func (s *procScan) scanLoops(ctx context.Context) error {
	for loop, spec := range s.stack.devices {
		if !strings.HasPrefix(loop, "/dev/loop") || spec.Parent != "" {
			continue
		}
		file, err := readText(ctx, s.c, "/sys/block/"+path.Base(loop)+"/loop/backing_file")
		if err != nil && !isMissingFile(err) { // only one that is attached has the file
			return err
		}
		for _, device := range []string{s.deviceAt(file), s.bound[file]} {
			s.processes.add(device, "loop device "+loop)
		}
	}
	return nil
}

// mount is a line of mountinfo. Its number is "major:minor", and its root is the path within the file system.
type mount struct{ number, root, point, filesystem, source string }

// mountEscapes are those of mangle in Linux' fs/proc_namespace.c.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// parseMountinfo reads the format of proc_pid_mountinfo(5).
func parseMountinfo(text string) (mounts []mount, err error) {
	for line := range strings.Lines(text) {
		before, after, _ := strings.Cut(line, " - ")
		head, tail := strings.Split(before, " "), strings.Split(after, " ")
		if len(head) < 6 || len(tail) < 2 {
			return nil, fmt.Errorf("line %d has too few fields", len(mounts)+1)
		}
		mounts = append(mounts, mount{
			number: head[2], root: mountEscapes.Replace(head[3]), point: mountEscapes.Replace(head[4]),
			filesystem: tail[0], source: mountEscapes.Replace(tail[1]),
		})
	}
	return mounts, nil
}

// readText returns a file of /proc or /sys without its last newline.
func readText(ctx context.Context, c *session, file string) (string, error) {
	const limit = 64 << 20
	data, err := readFile(ctx, c, file, limit)
	if len(data) == limit {
		return "", fmt.Errorf("%s has more than %d bytes", file, limit)
	}
	return strings.TrimSuffix(string(data), "\n"), err
}
