package talosnode

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// systemFiles are some of the files in Talos' root file system (its Dockerfile, stage rootfs-base-amd64).
var systemFiles = []string{
	"/etc/containerd/config.toml", "/etc/cri/conf.d/00-base.part", "/etc/cri/conf.d/20-customization.part", "/etc/cri/containerd.toml",
	"/etc/hosts", "/etc/lvm/lvm.conf", "/etc/nfsmount.conf", "/etc/os-release", "/etc/resolv.conf", "/etc/ssl/certs/ca-certificates.crt",
}

// cniDirectory is a directory volume of Talos 1.14.1, so it exists before any pod.
const cniDirectory = "/var/lib/cni"

// hostFiles returns the paths of the node's files.
func (s *system) hostFiles() []string { return slices.Concat(systemFiles, s.disk().HostFiles) }

// writeUserFiles reports whether a boot gets past machine.files. Otherwise the sequence pauses while only apid
// runs (Talos: WriteUserFiles and pauseOnFailure in runtime/v1alpha1/v1alpha1_sequencer_tasks.go).
func (s *system) writeUserFiles() bool {
	const task = "writeUserFiles"
	s.logTask(task, "starting")
	if failure := s.createUserFiles(); failure != "" {
		s.mu.Lock()
		s.progress.paused = true
		s.mu.Unlock()
		s.logTask(task, fmt.Sprintf("%s failed, rebooting in %.0f minutes. You can use talosctl apply-config or talosctl edit mc to fix the issues, error:\n%s",
			task, constants.FailurePauseTimeout.Minutes(), failure))
		return false
	}
	s.logTask(task, "done, 1ms")
	return true
}

// createUserFiles notes the new files below /var on the disk, and returns the error of the task, or "".
func (s *system) createUserFiles() string {
	files, err := s.active().Machine().Files()
	if err != nil {
		return "error generating extra files: " + err.Error()
	}
	var failures []string
	for _, f := range files {
		name := f.Path()
		switch exists := slices.Contains(s.hostFiles(), name); {
		case f.Op() == "overwrite", f.Op() == "append":
			if !exists {
				failures = append(failures, fmt.Sprintf("file must exist: %q", name))
			}
		case f.Op() != "create":
			failures = append(failures, fmt.Sprintf("unknown operation for file %q: %q", name, f.Op()))
		case path.Dir(name) == constants.ManifestsDirectory, name == path.Join("/etc", constants.CRICustomizationConfigPart):
		case !strings.HasPrefix(name, "/var/"):
			return fmt.Sprintf("create operation not allowed outside of /var: %q", name)
		case !exists:
			s.note(s.node.cfg.Disk.Update(func(d *DiskState) { d.HostFiles = append(d.HostFiles, name) }))
		}
	}
	return joinFailures(failures)
}

// List lists a folder to a depth, beginning with the folder itself. Of other files than hostFiles, there are only etcd's data and procLinks.
func (s *machineService) List(req *machine.ListRequest, stream grpc.ServerStreamingServer[machine.FileInfo]) error {
	if links := s.system.procLinks(req.GetRoot()); links != nil {
		return sendLinks(req.GetRoot(), links, stream)
	}
	files := slices.AppendSeq(s.system.hostFiles(), maps.Keys(s.system.poolFiles()))
	if req.GetRoot() == cniDirectory {
		files = append(files, cniDirectory)
	}
	if s.system.needControlPlane("list") == nil {
		if files = append(files, constants.EtcdDataPath); s.system.hasEtcdData() {
			files = append(files, etcdDatabase)
		}
	}
	var names []string
	for _, file := range files {
		for name := file; name != "/" && strings.HasPrefix(name+"/", req.GetRoot()+"/"); name = path.Dir(name) {
			if strings.Count(strings.TrimPrefix(name, req.GetRoot()), "/") <= max(int(req.GetRecursionDepth()), 1) {
				names = append(names, name)
			}
		}
	}
	if names == nil {
		return status.Errorf(codes.Unknown, "lstat %s: no such file or directory", req.GetRoot())
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		relative := cmp.Or(strings.TrimPrefix(name[len(req.GetRoot()):], "/"), ".")
		if err := stream.Send(&machine.FileInfo{Name: name, RelativeName: relative, IsDir: name == constants.EtcdDataPath || !slices.Contains(files, name)}); err != nil {
			return err
		}
	}
	return nil
}
