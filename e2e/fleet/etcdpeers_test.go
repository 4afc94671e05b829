package fleet

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/e2e/talosnode"
)

func (f *Fleet) applyNow(t *testing.T, m *Machine, config []byte) {
	t.Helper()
	request := &machine.ApplyConfigurationRequest{Data: config, Mode: machine.ApplyConfigurationRequest_NO_REBOOT}
	if _, err := f.admin(t, m).ApplyConfiguration(t.Context(), request); err != nil {
		t.Fatal(err)
	}
}

// reports returns whether a running machine has exactly this reason not to be ready, or none.
func (f *Fleet) reports(t *testing.T, m *Machine, unmet string) func() bool {
	t.Helper()
	return func() bool {
		c := f.admin(t, m)
		defer func() { _ = c.Close() }()
		r, err := safe.StateGetByID[*runtime.MachineStatus](t.Context(), c.State(), runtime.MachineStatusID)
		if err != nil || r.TypedSpec().Stage != runtime.MachineStageRunning {
			return false
		}
		var reasons []string
		for _, condition := range r.TypedSpec().Status.UnmetConditions {
			reasons = append(reasons, condition.Reason)
		}
		return strings.Join(reasons, ", ") == unmet
	}
}

const onlyTheTalosAPI = `---
apiVersion: v1alpha1
kind: NetworkDefaultActionConfig
ingress: block
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: apid
portSelector: {ports: [50000], protocol: tcp}
ingress: [{subnet: 127.0.0.0/8}]
`

func TestAFirewallAgainstEtcdShowsOnlyAfterAReboot(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{Lags: talosnode.Lags{}}, 3, 0)
	m := f.Machines()[0]
	good := m.StoredConfig()
	for _, m := range f.Machines() {
		f.applyNow(t, m, slices.Concat(m.StoredConfig(), []byte(onlyTheTalosAPI)))
	}
	if !f.reports(t, m, "")() || f.Outages("a") != 0 {
		t.Fatal("the firewall has cut an open connection")
	}
	if err := f.admin(t, m).Reboot(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "its member is shut out", f.reports(t, m, "etcd not healthy"))
	f.applyNow(t, m, good)
	eventually(t, "its member is back", f.reports(t, m, ""))
}

func TestAMemberIsOutOfEtcdUntilItsNewAddressIsAdvertised(t *testing.T) {
	t.Parallel()
	for lag, advertised := range map[time.Duration]bool{time.Hour: false, time.Millisecond: true} {
		t.Run(lag.String(), func(t *testing.T) {
			t.Parallel()
			f := startReady(t, Config{Lags: talosnode.Lags{EtcdPeer: lag}}, 3, 0)
			m := f.Machines()[0]
			address := m.IP.As4()
			address[2] = 9
			moved := &Machine{Cluster: m.Cluster, IP: netip.AddrFrom4(address)}
			f.applyNow(t, m, bytes.Replace(m.StoredConfig(), []byte(m.IP.String()+"/"), []byte(moved.IP.String()+"/"), 1))
			unmet, peer := "etcd not healthy", m.IP
			if advertised {
				unmet, peer = "", moved.IP
			}
			eventually(t, "its status", f.reports(t, moved, unmet))
			list, err := f.admin(t, f.Machines()[1]).EtcdMemberList(t.Context(), &machine.EtcdMemberListRequest{})
			if err != nil {
				t.Fatal(err)
			}
			if got := list.GetMessages()[0].GetMembers()[0].GetPeerUrls()[0]; got != "https://"+peer.String()+":2380" {
				t.Errorf("etcd expects it at %s, want %s", got, peer)
			}
		})
	}
}

func TestAMirrorPodLagsBehindItsStaticPod(t *testing.T) {
	t.Parallel()
	f := startReady(t, Config{Lags: talosnode.Lags{MirrorPod: time.Hour}}, 3, 0)
	if n := f.Clusters()[0].Nodes[0]; !n.StaticPodsReady() || n.Runs.Pods[0].Image != "" {
		t.Errorf("the static pods are %+v, and their mirror pods %+v", n.StaticPods, n.Runs.Pods)
	}
}
