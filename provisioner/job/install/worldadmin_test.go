package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

var (
	errSilent   = errors.New("nothing answers")
	errWrongPKI = errors.New("the certificate is of another cluster")
	errNoEtcd   = errors.New("etcd does not answer")
)

// worldAdmin calls the machines of a world with the talosconfig of one cluster.
type worldAdmin struct {
	live.Talos // it is nil, because no history upgrades Kubernetes or waits for Talos' health check

	w       *world
	node    inventory.Node
	epoch   int
	confirm func(identity.Facts) error
}

// VIPs returns none, because no world has one.
func (worldAdmin) VIPs(context.Context, string) ([]talos.VIP, error) { return nil, nil }

// Components returns none, because no world has versions of Kubernetes.
func (worldAdmin) Components(context.Context, string) (map[talos.Component]talos.ComponentSpec, error) {
	return map[talos.Component]talos.ComponentSpec{}, nil
}

// talosFacts are the facts without the board serial, which Talos does not report.
func (m *machine) talosFacts() identity.Facts {
	return identity.Facts{Serial: m.facts.Serial, UUID: m.facts.UUID, MACs: m.facts.MACs}
}

// call calls do with the lock, if a node of the cluster answers at an address.
func (a worldAdmin) call(ctx context.Context, host string, do func(*machine, *cluster) error) error {
	if err := clock.Sleep(ctx, 20*time.Millisecond); err != nil {
		return err
	}
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	switch m := a.w.at(host); {
	case a.epoch != a.w.epoch:
		return errKilled
	case m == nil || m.talos == nothing:
		return errSilent
	case m.talos == inMaintenance:
		return talos.ErrInMaintenance
	case m.system == nil || m.system.cluster != a.node.Cluster:
		return errWrongPKI
	default:
		return do(m, a.w.clusterOf(m))
	}
}

// change is call for a machine that confirm must accept.
func (a worldAdmin) change(ctx context.Context, host string, do func(*machine, *cluster) error) error {
	return a.call(ctx, host, func(m *machine, c *cluster) error {
		if err := a.confirm(m.talosFacts()); err != nil {
			return fmt.Errorf("%w: %w", talos.ErrNotConfirmed, err)
		}
		return do(m, c)
	})
}

// read is call for a question with an answer.
func read[T any](ctx context.Context, a worldAdmin, host string, get func(*machine, *cluster) T) (answer T, err error) {
	err = a.call(ctx, host, func(m *machine, c *cluster) error {
		answer = get(m, c)
		return nil
	})
	return answer, err
}

func (s *installation) role() string {
	return map[bool]string{true: "controlplane", false: "worker"}[s.controlPlane]
}

func (a worldAdmin) Inspect(ctx context.Context, host string) talos.Running {
	r, err := read(ctx, a, host, func(m *machine, c *cluster) talos.Running {
		s := m.system
		joined := c.quorate() && (!s.controlPlane || a.w.votes(m))
		return talos.Running{
			State: talos.Configured, Reached: true, Facts: m.talosFacts(), Version: m.version, Schematic: a.node.SchematicID, Stage: "running", Ready: joined,
			Hostname: s.hostname, Role: s.role(), SystemDisk: s.disk, SystemVolume: m.volume("STATE").UUID, BootID: fmt.Sprint(m.name, m.cycle),
			Kubernetes: talos.Node{Name: s.hostname, Registered: joined, Ready: joined}, Etcd: talos.Etcd{Waiting: s.controlPlane && s.member == 0},
		}
	})
	switch r.Host, r.Err = host, err; {
	case errors.Is(err, talos.ErrInMaintenance):
		r.State, r.WrongPKI = talos.Maintenance, true
	case errors.Is(err, errWrongPKI):
		r.State, r.WrongPKI = talos.Configured, true
	}
	return r
}

func (a worldAdmin) Disks(ctx context.Context, host string) ([]talos.Disk, error) {
	return read(ctx, a, host, func(m *machine, _ *cluster) []talos.Disk { return m.disks() })
}

func (a worldAdmin) Volumes(ctx context.Context, host string) ([]talos.Volume, error) {
	return read(ctx, a, host, func(m *machine, _ *cluster) []talos.Volume { return slices.Clone(m.volumes) })
}

func (a worldAdmin) Details(ctx context.Context, host string) (talos.Details, error) {
	return read(ctx, a, host, func(*machine, *cluster) talos.Details { return talos.Details{SecureBootKnown: true} })
}

func (worldAdmin) KernelLog(context.Context, string) ([]string, error) { return nil, nil }
func (worldAdmin) LastWords(context.Context, string) (string, error)   { return "", nil }

// Kubeconfig fails, because no world has an API server that a real client could reach.
func (worldAdmin) Kubeconfig(context.Context, string) ([]byte, error) { return nil, errSilent }

func (a worldAdmin) Endpoints() []string { return a.w.clusters[a.node.Cluster].endpoints }

func (a worldAdmin) Members(ctx context.Context, host string) ([]talos.ClusterMember, error) {
	return read(ctx, a, host, func(asked *machine, _ *cluster) (members []talos.ClusterMember) {
		for _, m := range a.w.listedBy(asked) {
			members = append(members, talos.ClusterMember{Hostname: m.system.hostname, Addresses: []string{m.system.address}, Role: m.system.role()})
		}
		return members
	})
}

func (a worldAdmin) EtcdEmpty(ctx context.Context, host string) (bool, error) {
	return read(ctx, a, host, func(m *machine, _ *cluster) bool { return m.system.member == 0 })
}

func (a worldAdmin) EtcdMembers(ctx context.Context, host string) (members []talos.Member, err error) {
	err = a.call(ctx, host, func(m *machine, c *cluster) error {
		if !a.w.votes(m) || !c.quorate() {
			return errNoEtcd
		}
		for _, e := range c.etcd {
			members = append(members, e.Member)
		}
		return nil
	})
	return members, err
}

func (a worldAdmin) EtcdStatus(ctx context.Context, host string) (status talos.MemberStatus, err error) {
	err = a.call(ctx, host, func(m *machine, c *cluster) error {
		if !a.w.votes(m) {
			return errNoEtcd
		}
		if status.MemberID = m.system.member; c.quorate() {
			status.Leader = c.etcd[slices.IndexFunc(c.etcd, etcdMember.runs)].ID
		}
		return nil
	})
	return status, err
}

func (a worldAdmin) EtcdAlarms(ctx context.Context, host string) ([]talos.Alarm, error) {
	return read(ctx, a, host, func(*machine, *cluster) []talos.Alarm { return nil })
}

func (a worldAdmin) ForfeitLeadership(ctx context.Context, host string) error {
	return a.change(ctx, host, func(*machine, *cluster) error { return nil })
}

func (a worldAdmin) EtcdRemove(ctx context.Context, host string, id uint64) error {
	return a.change(ctx, host, func(m *machine, c *cluster) error {
		i := slices.IndexFunc(c.etcd, func(e etcdMember) bool { return e.ID == id })
		if !a.w.votes(m) || !c.quorate() || i < 0 {
			return errNoEtcd
		}
		gone := c.etcd[i]
		a.w.note(entry{what: didLeave, m: gone.of})
		c.etcd = slices.Delete(c.etcd, i, i+1)
		a.w.judgeLeaving(gone, c, orderOf(ctx))
		a.w.join()
		return nil
	})
}

func (a worldAdmin) Bootstrap(ctx context.Context, host string) error {
	return a.change(ctx, host, func(m *machine, c *cluster) error {
		if m.system.member != 0 {
			return talos.ErrAlreadyBootstrapped
		}
		a.w.judgeBootstrap(m, c)
		c.etcd = nil
		a.w.admit(m)
		a.w.join()
		return nil
	})
}

func (a worldAdmin) Pull(ctx context.Context, host, _ string, _ func(string)) error {
	return a.call(ctx, host, func(*machine, *cluster) error { return nil })
}

// Upgrade is the lifecycle API, which does not reboot.
func (a worldAdmin) Upgrade(ctx context.Context, host string, r talos.UpgradeRequest) error {
	return a.change(ctx, host, func(m *machine, _ *cluster) error {
		m.system.version = r.Image[strings.LastIndexByte(r.Image, ':')+1:]
		return nil
	})
}

func (a worldAdmin) Reboot(ctx context.Context, host string, _ talos.RebootMode) error {
	return a.change(ctx, host, func(m *machine, _ *cluster) error {
		a.w.count("a reboot")
		a.w.note(entry{what: didReboot, m: m})
		a.w.stop(m, orderOf(ctx), a.node, func() { a.w.rebootAfter(m, 5*time.Second) })
		return nil
	})
}

// Reset wipes every whole disk that has STATE or EPHEMERAL (siderolabs/talos, GetSystemDiskPaths), and
// switches the machine off.
func (a worldAdmin) Reset(ctx context.Context, host string) error {
	return a.change(ctx, host, func(m *machine, _ *cluster) error {
		a.w.count("a reset")
		a.w.stop(m, orderOf(ctx), a.node, func() { a.w.powerDown(m) })
		a.w.wipe(m, m.stopped, m.systemDisk(), m.volume("EPHEMERAL").Disk)
		return nil
	})
}

func (a worldAdmin) HostData(ctx context.Context, host string) ([]string, error) {
	return read(ctx, a, host, func(*machine, *cluster) []string { return nil })
}

func (a worldAdmin) Configs(ctx context.Context, host string) (active, stored []byte, err error) {
	active, err = read(ctx, a, host, func(m *machine, _ *cluster) []byte {
		if m.system.config != nil {
			return m.system.config
		}
		return fmt.Appendf(nil, modelConfig, m.system.role(), m.system.hostname, cmp.Or(m.system.disk, firstDisk))
	})
	return active, nil, err
}

func oneLink() []talos.Link { return []talos.Link{{Name: "eth0", Physical: true, Carrier: true}} }

func (a worldAdmin) Links(ctx context.Context, host string) ([]talos.Link, error) {
	return read(ctx, a, host, func(*machine, *cluster) []talos.Link { return oneLink() })
}

func (a worldAdmin) Hardware(ctx context.Context, host string) (canonical.Hardware, error) {
	return read(ctx, a, host, func(*machine, *cluster) canonical.Hardware { return canonical.Hardware{} })
}

func (a worldAdmin) Effects(ctx context.Context, host string) (talos.Effects, error) {
	return read(ctx, a, host, func(*machine, *cluster) talos.Effects { return talos.Effects{} })
}

// The probes of a rollout always pass here. The model of package rollout has nodes that fail them.

func (worldAdmin) ProbeResolver(context.Context, string, time.Duration) error { return nil }
func (worldAdmin) SandboxImage(context.Context, string) (string, error)       { return "pause", nil }
func (worldAdmin) FailureCauses(context.Context, string) ([]string, error)    { return nil, nil }

// HasFile knows no pods, so only the state and etcd's data tell that a node has worked.
func (a worldAdmin) HasFile(ctx context.Context, host, path string) (bool, error) {
	return read(ctx, a, host, func(m *machine, _ *cluster) bool { return path == etcdData && m.system.member != 0 })
}

func (worldAdmin) InstallerFailure(context.Context, string) (output string, failures int, err error) {
	return "", 0, nil
}

func (a worldAdmin) Reconfigure(ctx context.Context, host string, data []byte, _ talos.ApplyMode, _ time.Duration) error {
	return a.change(ctx, host, func(m *machine, _ *cluster) error {
		m.system.config = data
		return nil
	})
}
