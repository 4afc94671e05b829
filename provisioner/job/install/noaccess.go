package install

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

var errNoTalosAccess = errors.New("there is no access to its Talos API")

// noAccess is the Admin of a node without a usable talosconfig.
type noAccess struct{ err error }

// These calls fail with the reason.

func (a noAccess) Inspect(context.Context, string) talos.Running { return talos.Running{Err: a.err} }
func (a noAccess) EtcdMembers(context.Context, string) ([]talos.Member, error) {
	return nil, a.err
}
func (a noAccess) EtcdStatus(context.Context, string) (talos.MemberStatus, error) {
	return talos.MemberStatus{}, a.err
}
func (a noAccess) EtcdAlarms(context.Context, string) ([]talos.Alarm, error) { return nil, a.err }
func (a noAccess) EtcdRemove(context.Context, string, uint64) error          { return a.err }
func (a noAccess) Disks(context.Context, string) ([]talos.Disk, error)       { return nil, a.err }
func (a noAccess) LastWords(context.Context, string) (string, error)         { return "", a.err }
func (a noAccess) KernelLog(context.Context, string) ([]string, error)       { return nil, a.err }
func (a noAccess) SandboxImage(context.Context, string) (string, error)      { return "", a.err }
func (a noAccess) Bootstrap(context.Context, string) error                   { return a.err }

// These lists are empty, because an unreadable one would hold every node.

func (noAccess) Endpoints() []string                                            { return nil }
func (noAccess) Members(context.Context, string) ([]talos.ClusterMember, error) { return nil, nil }
func (noAccess) Volumes(context.Context, string) ([]talos.Volume, error)        { return nil, nil }
func (noAccess) HostData(context.Context, string) ([]string, error)             { return nil, nil }
func (noAccess) VIPs(context.Context, string) ([]talos.VIP, error)              { return nil, nil }
func (noAccess) Components(context.Context, string) (map[talos.Component]talos.ComponentSpec, error) {
	return nil, nil
}

// The errors of these calls may be shown in a plan or an event.

func (noAccess) Redact(context.Context, string, string) (string, error) { return "", errNoTalosAccess }
func (noAccess) Kubeconfig(context.Context, string) ([]byte, error)     { return nil, errNoTalosAccess }
func (noAccess) Manifests(context.Context, string) ([]map[string]any, error) {
	return nil, errNoTalosAccess
}
func (noAccess) DiskUsage(context.Context, string) ([]talos.DiskUsage, error) {
	return nil, errNoTalosAccess
}

// These calls are unsupported, so that a check which needs one is left out.

func (noAccess) ResignVIPs(context.Context, string) error        { return errors.ErrUnsupported }
func (noAccess) EtcdEmpty(context.Context, string) (bool, error) { return false, errors.ErrUnsupported }
func (noAccess) Pull(context.Context, string, string, func(string)) error {
	return talos.ErrNotSupported
}
func (noAccess) Reboot(context.Context, string, talos.RebootMode) error { return errors.ErrUnsupported }
func (noAccess) Links(context.Context, string) ([]talos.Link, error) {
	return nil, errors.ErrUnsupported
}
func (noAccess) Configs(context.Context, string) (active, stored []byte, err error) {
	return nil, nil, errors.ErrUnsupported
}
func (noAccess) Hardware(context.Context, string) (canonical.Hardware, error) {
	return canonical.Hardware{}, errors.ErrUnsupported
}
func (noAccess) HasFile(context.Context, string, string) (bool, error) {
	return false, errors.ErrUnsupported
}
func (noAccess) Reconfigure(context.Context, string, []byte, talos.ApplyMode, time.Duration) error {
	return errors.ErrUnsupported
}
func (noAccess) InstallerFailure(context.Context, string) (output string, failures int, err error) {
	return "", 0, errors.ErrUnsupported
}
func (noAccess) FailureCauses(context.Context, string) ([]string, error) {
	return nil, errors.ErrUnsupported
}
