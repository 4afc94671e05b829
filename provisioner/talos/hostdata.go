package talos

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

var (
	// dataParents are where workloads keep hostPath data, such as /var/lib/longhorn, /var/lib/rook and /var/openebs. What they write
	// to /opt, as local-path-provisioner does by default, is in an overlay on EPHEMERAL (machinery, constants.Overlays).
	dataParents = []string{"/var", "/var/lib", "/var/mnt", "/opt"}
	// disposable directories are filled again by Talos, Kubernetes or a CNI.
	disposable = []string{
		"/var/cache", "/var/lock", "/var/log", "/var/run", "/var/system", "/var/tmp", "/var/lost+found",
		"/var/lib/calico", "/var/lib/cni", "/var/lib/containerd", "/var/lib/etcd", "/var/lib/iscsi", "/var/lib/kubelet", "/var/lib/nfs",
		"/opt/cni", "/opt/containerd",
	}
)

// FindHostDirectory returns the directory that HostData would report for a path of a workload, or "".
func FindHostDirectory(hostPath string) string {
	for directory := path.Clean(hostPath); directory != path.Dir(directory); directory = path.Dir(directory) {
		if slices.Contains(dataParents, directory) || slices.Contains(disposable, directory) {
			return ""
		}
		if slices.Contains(dataParents, path.Dir(directory)) {
			return directory
		}
	}

	return ""
}

// HostData returns the directories in EPHEMERAL that have content, and that are neither a volume nor known to be disposable.
// A parent that its disk cannot list counts as one, because it may have any content (I14).
func (a Admin) HostData(ctx context.Context, host string) (found []string, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		volumes, err := safe.StateListAll[*block.VolumeStatus](ctx, c.State())
		if err != nil {
			return callError(ctx, "listing the volumes", host, err)
		}
		known := slices.Concat(dataParents, disposable)
		for v := range volumes.All() {
			mount := v.TypedSpec().MountSpec
			known = append(known, v.Metadata().ID(), mount.TargetPath, path.Join(mount.ParentID, mount.TargetPath))
		}
		for _, parent := range dataParents {
			files, err := receiveAll(c.MachineService().List(ctx, &machine.ListRequest{Root: parent, Recurse: true, RecursionDepth: 2}))
			if err != nil && strings.Contains(err.Error(), "input/output error") { // a failed disk must not block its own replacement
				found = append(found, parent)
				break
			}
			if err != nil && !isMissingFile(err) {
				return callError(ctx, "listing "+parent, host, err)
			}
			for _, f := range files {
				if directory := path.Dir(f.GetName()); path.Dir(directory) == parent && !slices.Contains(known, directory) {
					found = append(found, directory)
				}
			}
		}
		return nil
	})
	return slices.Compact(slices.Sorted(slices.Values(found))), err
}
