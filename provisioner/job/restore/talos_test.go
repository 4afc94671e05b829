package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// talosAPI is the Talos API of a site. A call that a restore has no reason for panics.
type talosAPI struct {
	live.Talos
	site *site
}

func (a talosAPI) probe(ctx context.Context, host string) talos.Observation {
	return talos.Observation{State: a.Inspect(ctx, host).State}
}

func (a talosAPI) Inspect(ctx context.Context, host string) talos.Running {
	running, err := call(ctx, a.site, host, func(c *controlPlane) (talos.Running, error) {
		r := talos.Running{
			State: talos.Configured, Reached: true, Facts: c.Facts(), Hostname: c.Name, Role: c.Labels["role"], Stage: "running",
			SystemDisk: "/dev/sda", SystemVolume: "state of " + c.Name, BootID: fmt.Sprint("boot ", c.wipes), KubeletUp: time.Since(c.kubeletStarted) >= kubeletTime,
		}
		if c.shutsDown() {
			r.Stage, r.BootID = "resetting", fmt.Sprint("boot ", c.wipes-1)
		} else if a.site.dataOn(c) != "" {
			r.Etcd.State, r.Kubernetes.Registered = "Running", !a.site.apiServerWrites || a.site.write() == nil
		}
		return r, nil
	})
	running.Host, running.Err = host, err
	return running
}

func (a talosAPI) Volumes(ctx context.Context, host string) ([]talos.Volume, error) {
	return call(ctx, a.site, host, func(*controlPlane) ([]talos.Volume, error) {
		return []talos.Volume{{Name: "EPHEMERAL", Kind: talos.SystemVolume, Disk: "/dev/sda", Device: "/dev/sda4"}}, nil
	})
}

func (a talosAPI) HostData(ctx context.Context, host string) ([]string, error) {
	return call(ctx, a.site, host, func(c *controlPlane) ([]string, error) { return c.hostData, nil })
}

func (a talosAPI) KubernetesCAs(ctx context.Context, host string) ([]byte, error) {
	return call(ctx, a.site, host, func(c *controlPlane) ([]byte, error) {
		if b := a.site.secrets; b != nil {
			return []byte(b.Value(rotation.KubernetesCA).Crt + strings.Join(b.Accepted(rotation.KubernetesCA, true), "")), nil
		}
		return caOf(c.Cluster), nil
	})
}

func (a talosAPI) EtcdHasData(ctx context.Context, host string) (bool, error) {
	return call(ctx, a.site, host, func(c *controlPlane) (bool, error) { return a.site.dataOn(c) != "", nil })
}

func (a talosAPI) EtcdEmpty(ctx context.Context, host string) (bool, error) {
	has, err := a.EtcdHasData(ctx, host)
	return !has && err == nil, err
}

// EtcdStatus reports a leader for the recovered etcd, and for an old one that has a majority.
func (a talosAPI) EtcdStatus(ctx context.Context, host string) (talos.MemberStatus, error) {
	members, err := a.EtcdMembers(ctx, host)
	if err != nil {
		return talos.MemberStatus{}, err
	}
	return call(ctx, a.site, host, func(c *controlPlane) (status talos.MemberStatus, _ error) {
		if _, status.MemberID = a.site.at(host); len(members) > 1 || c.data == a.site.recovered {
			status.Leader = members[0].ID
		}
		status.RaftIndex = c.raftIndex
		return status, nil
	})
}

func (a talosAPI) EtcdMembers(ctx context.Context, host string) ([]talos.Member, error) {
	return call(ctx, a.site, host, func(c *controlPlane) (members []talos.Member, _ error) {
		if a.site.dataOn(c) == "" {
			return nil, errors.New("etcd is not running")
		}
		for _, other := range a.site.controlPlanes {
			if _, id := a.site.at(other.IP); other.answers() && a.site.dataOn(other) == c.data {
				members = append(members, talos.Member{ID: id, Hostname: other.Name})
			}
		}
		return members, nil
	})
}

func (a talosAPI) EtcdSnapshot(ctx context.Context, host string, to io.Writer) error {
	_, err := call(ctx, a.site, host, func(c *controlPlane) (int, error) {
		if c.refuses == "copy" {
			return 0, errors.New("input/output error")
		}
		if a.site.duringCopy != nil {
			a.site.duringCopy()
		}
		return to.Write(snapshotOf(c.Cluster, c.data))
	})
	return err
}

func (a talosAPI) EtcdDatabase(ctx context.Context, host string, to io.Writer) error {
	return a.EtcdSnapshot(ctx, host, to)
}

func (a talosAPI) ResetVolumes(ctx context.Context, host string, _ []string) error {
	return order(ctx, a.site, host, func(c *controlPlane) error {
		if c.refuses == "wipe" {
			return errors.New("not authorized")
		}
		if !c.rejoins {
			c.data = ""
		}
		c.wipedAt, c.wipes, c.rejoins = time.Now(), c.wipes+1, false
		return nil
	})
}

func (a talosAPI) EtcdUpload(ctx context.Context, host string, snapshot io.Reader) error {
	return order(ctx, a.site, host, func(c *controlPlane) (err error) {
		if a.site.recovered != "" {
			a.site.t.Error("a second upload truncates the file from which etcd is being recovered")
		}
		c.uploaded, err = io.ReadAll(snapshot)
		return err
	})
}

func (a talosAPI) EtcdRecover(ctx context.Context, host string) error {
	s := a.site
	return order(ctx, s, host, func(c *controlPlane) error {
		if slices.ContainsFunc(s.controlPlanes, func(c *controlPlane) bool { return c.answers() && c.data != "" }) {
			s.t.Errorf("split brain: etcd is recovered on %s beside %q", c.Name, s.allData())
		}
		s.recovered, s.recoveredAt, s.recoveries = dataOf(c.uploaded), time.Now(), s.recoveries+1
		s.alarm = s.alarmOf[s.recovered]
		return nil
	})
}

func (a talosAPI) EtcdAlarms(ctx context.Context, host string) ([]talos.Alarm, error) {
	return call(ctx, a.site, host, func(*controlPlane) ([]talos.Alarm, error) {
		if a.site.alarm == "" {
			return nil, nil
		}
		return []talos.Alarm{{MemberID: 99, Type: a.site.alarm}}, nil
	})
}

func (a talosAPI) EtcdDefragment(ctx context.Context, host string) error {
	return order(ctx, a.site, host, func(c *controlPlane) error { c.defragmented = true; return nil })
}

// EtcdDisarm does not last for NOSPACE while a member has its free pages.
func (a talosAPI) EtcdDisarm(ctx context.Context, host string) error {
	s := a.site
	return order(ctx, s, host, func(*controlPlane) error {
		if s.alarm != talos.AlarmNoSpace || !slices.ContainsFunc(s.controlPlanes, func(c *controlPlane) bool { return !c.defragmented }) {
			s.alarm = ""
		}
		return nil
	})
}

func (talosAPI) Endpoints() []string { return nil }

func (talosAPI) Members(context.Context, string) ([]talos.ClusterMember, error) { return nil, nil }
