package install

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/internal/config/canonical"
	"github.com/talos-provision/provision/internal/jobs/vip"
	"github.com/talos-provision/provision/internal/safety/preflight"
	"github.com/talos-provision/provision/internal/util/adapt"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// wholeAdmin has every call that the installer makes to a configured node. talos.Admin has them all.
type wholeAdmin struct {
	Admin
	componentReader
	configReader
	corrector
	etcdReader
	hostDataLister
	installerReader
	kubeconfigSource
	linkLister
	manifestReader
	memberLister
	puller
	redactor
	selectorReader
	usageReader
	volumeLister
	vip.Node
}

func adaptAdmin(a Admin) wholeAdmin {
	return wholeAdmin{
		Admin:            a,
		componentReader:  adapt.Or[componentReader](a, absent{}),
		configReader:     adapt.Or[configReader](a, absent{}),
		corrector:        adapt.Or[corrector](a, absent{}),
		installerReader:  adapt.Or[installerReader](a, absent{}),
		etcdReader:       adapt.Or[etcdReader](a, absent{}),
		hostDataLister:   adapt.Or[hostDataLister](a, absent{}),
		kubeconfigSource: adapt.Or[kubeconfigSource](a, absent{}),
		linkLister:       adapt.Or[linkLister](a, absent{}),
		manifestReader:   adapt.Or[manifestReader](a, absent{}),
		memberLister:     adapt.Or[memberLister](a, absent{}),
		puller:           adapt.Or[puller](a, absent{}),
		redactor:         adapt.Or[redactor](a, absent{}),
		selectorReader:   adapt.Or[selectorReader](a, absent{}),
		usageReader:      adapt.Or[usageReader](a, absent{}),
		volumeLister:     adapt.Or[volumeLister](a, absent{}),
		Node:             adapt.Or[vip.Node](a, absent{}),
	}
}

// maintenanceCalls are those of talos.Prober that a Prober need not have. Each is nil if it lacks them, because a plan
// has to know what its run can do.
type maintenanceCalls struct {
	links   linkLister
	disks   preflight.DiskProber
	volumes preflight.VolumeWiper
}

func adaptProber(p Prober) maintenanceCalls {
	return maintenanceCalls{
		links:   adapt.Or[linkLister](p, nil),
		disks:   adapt.Or[preflight.DiskProber](p, nil),
		volumes: adapt.Or[preflight.VolumeWiper](p, nil),
	}
}

// adaptConfigs returns nil for a source that does not know which line chose an install disk.
func adaptConfigs(c Configs) diskOriginReader { return adapt.Or[diskOriginReader](c, nil) }

type diskOriginReader interface {
	DiskOrigin(inventory.Node) string
}

// corrector has the calls for a node that has never been Ready.
type corrector interface {
	FailureCauses(ctx context.Context, host string) ([]string, error)
	HasFile(ctx context.Context, host, path string) (bool, error)
	Reconfigure(ctx context.Context, host string, data []byte, mode talos.ApplyMode, undoAfter time.Duration) error
	Reboot(ctx context.Context, host string, mode talos.RebootMode) error
}

type installerReader interface {
	InstallerFailure(ctx context.Context, host string) (output string, failures int, err error)
}

type etcdReader interface {
	EtcdEmpty(ctx context.Context, host string) (bool, error)
}

type linkLister interface {
	Links(ctx context.Context, host string) ([]talos.Link, error)
}

type usageReader interface {
	DiskUsage(ctx context.Context, host string) ([]talos.DiskUsage, error)
}

type manifestReader interface {
	Manifests(ctx context.Context, host string) ([]map[string]any, error)
}

type puller interface {
	Pull(ctx context.Context, host, image string, progress func(string)) error
}

type redactor interface {
	Redact(ctx context.Context, host, message string) (string, error)
}

type kubeconfigSource interface {
	Kubeconfig(ctx context.Context, host string) ([]byte, error)
}

type componentReader interface {
	Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error)
}

type configReader interface {
	Configs(ctx context.Context, host string) (active, stored []byte, err error)
}

type selectorReader interface {
	Hardware(ctx context.Context, host string) (canonical.Hardware, error)
}

type volumeLister interface {
	Volumes(ctx context.Context, host string) ([]talos.Volume, error)
}

type hostDataLister interface {
	HostData(ctx context.Context, host string) ([]string, error)
}

type memberLister interface {
	Endpoints() []string
	Members(ctx context.Context, host string) ([]talos.ClusterMember, error)
}

// absent stands in for the methods that another program's Admin lacks. It also completes noAccess. Most of its calls fail,
// but its lists are empty, because an unreadable one would hold every node.
type absent struct{}

var errNoTalosAccess = errors.New("there is no access to its Talos API")

func (absent) Manifests(context.Context, string) ([]map[string]any, error) {
	return nil, errNoTalosAccess
}
func (absent) Endpoints() []string                                            { return nil }
func (absent) Members(context.Context, string) ([]talos.ClusterMember, error) { return nil, nil }
func (absent) Volumes(context.Context, string) ([]talos.Volume, error)        { return nil, nil }
func (absent) HostData(context.Context, string) ([]string, error)             { return nil, nil }
func (absent) VIPs(context.Context, string) ([]talos.VIP, error)              { return nil, nil }
func (absent) ResignVIPs(context.Context, string) error                       { return errors.ErrUnsupported }
func (absent) EtcdEmpty(context.Context, string) (bool, error)                { return false, errors.ErrUnsupported }
func (absent) Pull(context.Context, string, string, func(string)) error       { return talos.ErrNotSupported }
func (absent) Redact(context.Context, string, string) (string, error)         { return "", errNoTalosAccess }
func (absent) Kubeconfig(context.Context, string) ([]byte, error)             { return nil, errNoTalosAccess }
func (absent) Components(context.Context, string) (map[talos.Component]talos.ComponentSpec, error) {
	return nil, nil
}
func (absent) DiskUsage(context.Context, string) ([]talos.DiskUsage, error) {
	return nil, errNoTalosAccess
}
func (absent) Links(context.Context, string) ([]talos.Link, error) { return nil, errors.ErrUnsupported }
func (absent) Configs(context.Context, string) (active, stored []byte, err error) {
	return nil, nil, errors.ErrUnsupported
}
func (absent) Hardware(context.Context, string) (canonical.Hardware, error) {
	return canonical.Hardware{}, errors.ErrUnsupported
}
func (absent) HasFile(context.Context, string, string) (bool, error) {
	return false, errors.ErrUnsupported
}
func (absent) Reboot(context.Context, string, talos.RebootMode) error { return errors.ErrUnsupported }
func (absent) Reconfigure(context.Context, string, []byte, talos.ApplyMode, time.Duration) error {
	return errors.ErrUnsupported
}
func (absent) InstallerFailure(context.Context, string) (output string, failures int, err error) {
	return "", 0, errors.ErrUnsupported
}
func (absent) FailureCauses(context.Context, string) ([]string, error) {
	return nil, errors.ErrUnsupported
}
