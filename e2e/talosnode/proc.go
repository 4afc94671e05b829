package talosnode

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
)

// DiskUser is the process of a pod that uses a block device. It has a mount namespace of its own.
type DiskUser struct {
	// Command is, for example, "ceph-osd". The first user has the PID 4711.
	Command string
	// Device is a disk, a partition or a holder, such as "/dev/dm-0".
	Device string
	// MountPoint is where it has mounted the device. Without one, it has the device open.
	MountPoint string
}

const (
	udevPID      = 300
	firstUserPID = 4711
)

// users returns nothing in maintenance mode, where no pod runs.
func (s *system) users() []DiskUser {
	if s.mode == maintenance {
		return nil
	}
	return s.disk().Users
}

// process has what proc(5) shows of one.
type process struct {
	pid, namespace  int32
	command, mounts string
	files           []string
}

// processes catches machined and udev at a probe of every disk.
func (s *system) processes() []process {
	const root = "20 1 7:0 / / ro,relatime shared:1 - squashfs /dev/loop0 ro\n"
	disks := make([]string, len(s.devices))
	for i, d := range s.devices {
		disks[i] = d.Path
	}
	users := s.users()
	all := append(make([]process, 0, 2+len(users)), process{1, 1, "init", root, disks}, process{udevPID, 1, "systemd-udevd", root, disks})
	for i, u := range users {
		p := process{firstUserPID + int32(i), firstUserPID + int32(i), u.Command, root, []string{"/dev/null", u.Device}}
		if u.MountPoint != "" {
			p.files, p.mounts = nil, root+fmt.Sprintf("21 20 %d:%d / %s rw - xfs /dev/pod rw\n", major, minor(u.Device), u.MountPoint)
		}
		all = append(all, p)
	}
	return all
}

// Processes lists only those that use disks.
func (s *machineService) Processes(context.Context, *emptypb.Empty) (*machine.ProcessesResponse, error) {
	list := &machine.Process{}
	for _, p := range s.system.processes() {
		list.Processes = append(list.Processes, &machine.ProcessInfo{Pid: p.pid, Ppid: min(p.pid-1, 1), Command: p.command})
	}
	return &machine.ProcessesResponse{Messages: []*machine.Process{list}}, nil
}

// procLinks returns the targets of the links in a folder of /proc or of an NVMe subsystem by their names, or nil for any other folder.
func (s *system) procLinks(folder string) map[string]string {
	for _, d := range s.devices {
		if d.Controller != "" && folder == path.Dir(d.sysfsPath()) {
			target, _ := filepath.Rel(folder, "/sys/devices"+d.Controller) // both are absolute
			return map[string]string{path.Base(d.Controller): target}
		}
	}
	for _, p := range s.processes() {
		switch folder {
		case fmt.Sprintf("/proc/%d/ns", p.pid):
			return map[string]string{"mnt": fmt.Sprintf("mnt:[%d]", p.namespace)}
		case fmt.Sprintf("/proc/%d/fd", p.pid):
			links := map[string]string{}
			for fd, file := range p.files {
				links[fmt.Sprint(fd)] = file
			}
			return links
		}
	}
	return nil
}

func sendLinks(folder string, links map[string]string, stream grpc.ServerStreamingServer[machine.FileInfo]) error {
	err := stream.Send(&machine.FileInfo{Name: folder, RelativeName: ".", IsDir: true})
	for _, name := range slices.Sorted(maps.Keys(links)) {
		if err == nil {
			err = stream.Send(&machine.FileInfo{Name: path.Join(folder, name), RelativeName: name, Link: links[name]})
		}
	}
	return err
}

// addMountinfo adds the mounts of each process to the files that can be read.
func (s *system) addMountinfo(files map[string]string) {
	for _, p := range s.processes() {
		files[fmt.Sprintf("/proc/%d/mountinfo", p.pid)] = p.mounts
	}
}
