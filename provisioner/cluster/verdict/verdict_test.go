package verdict

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

const quota = 2 << 30

// sound returns a healthy cluster with the control planes n0 to n2 and the worker n3.
func sound() Observation {
	o := Observation{Cluster: "prod", Time: time.Date(2026, 12, 29, 0, 0, 0, 0, time.UTC), Listed: true, Etcd: Etcd{Status: map[string]EtcdStatus{}}}
	for i := range uint64(4) {
		name, host := fmt.Sprint("n", i), fmt.Sprint("10.0.0.", i+1)
		n := Node{Name: name, ControlPlane: i < 3, Object: &Object{Name: name, Addresses: []string{host}, Ready: true}, Talos: talos.Running{
			Host: host, State: talos.Configured, Reached: true, Stage: "running", Ready: true, Kubernetes: talos.Node{Name: name, Registered: true, Ready: true},
		}}
		if n.ControlPlane {
			n.Talos.EtcdQuota = quota
			o.Etcd.Members = append(o.Etcd.Members, talos.Member{ID: i + 1, Hostname: name, PeerURLs: []string{"https://" + host + ":2380"}})
			o.Etcd.Status[name] = EtcdStatus{MemberStatus: talos.MemberStatus{MemberID: i + 1, Leader: 1, DBSize: quota / 10, DBInUse: quota / 20}}
		}
		o.Nodes = append(o.Nodes, n)
	}
	return o
}

func (o *Observation) member(name string, change func(*EtcdStatus)) {
	s := o.Etcd.Status[name]
	change(&s)
	o.Etcd.Status[name] = s
}

func (o *Observation) fail(f talos.Failure) { o.Nodes[3].Talos.Failures = []talos.Failure{f} }

func (o *Observation) crashCNI() *Node {
	o.Network.Faults = []*workloads.PodFault{{Pod: "cni", Node: "n3"}}
	return &o.Nodes[3]
}

func (o *Observation) withholdPodCIDR() *Object {
	for _, n := range o.Nodes[:3] {
		n.Object.HasPodCIDR = true
	}
	return o.Nodes[3].Object
}

func (o *Observation) expire(name string, days time.Duration) {
	o.Nodes[0].Talos.Certificates = []talos.Certificate{{Name: name, NotAfter: o.Time.Add(days * 24 * time.Hour)}}
}

func (o *Observation) controlPlanesReport(r talos.Running) {
	o.Listed, o.Etcd = false, Etcd{Err: errors.New("nobody was asked")}
	for i := range 3 {
		o.Nodes[i].Talos = r
	}
}

func TestI23UnhealthyUnknownAndWarningsAreToldApart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*Observation)
		status Status
		found  string
	}{
		"sound":                     {func(*Observation) {}, Healthy, ""},
		"a worker is silent":        {func(o *Observation) { o.Nodes[3].Talos = talos.Running{} }, Unhealthy, "n3 unreachable"},
		"a Node is NotReady":        {func(o *Observation) { o.Nodes[3].Object.Ready, o.Nodes[3].Talos.Ready = false, false }, Unhealthy, "n3 node-not-ready"},
		"a Node has pressure":       {func(o *Observation) { o.Nodes[3].Object.Pressure = []string{"DiskPressure"} }, Unhealthy, "n3 node-pressure"},
		"a Node has no pod CIDR":    {func(o *Observation) { o.withholdPodCIDR() }, Unhealthy, "n3 no-pod-cidr"},
		"its CNI needs none":        {func(o *Observation) { o.withholdPodCIDR().NetworkUp = true }, Healthy, ""},
		"the CNI crashes":           {func(o *Observation) { o.crashCNI() }, Unhealthy, "n3 network-pod-failing"},
		"it crashes during a hold":  {func(o *Observation) { o.crashCNI().Held = true }, Healthy, "n3 network-pod-failing"},
		"it crashes during a turn":  {func(o *Observation) { o.crashCNI().Object.Cordoned = true }, Healthy, "n3 cordoned-by-provision,n3 network-pod-failing"},
		"its node has gone down":    {func(o *Observation) { o.crashCNI().Talos = talos.Running{} }, Unhealthy, "n3 unreachable"},
		"pods cannot be read":       {func(o *Observation) { o.Network.Err = errors.New("timeout") }, Healthy, " network-pods-unknown"},
		"a Node is absent":          {func(o *Observation) { o.Nodes[3].Object = nil }, Unhealthy, "n3 node-not-registered"},
		"a Node cannot be read":     {func(o *Observation) { o.Listed, o.Nodes[3].Talos.Kubernetes = false, talos.Node{} }, Unknown, "n3 node-unknown"},
		"only we lack the API":      {func(o *Observation) { o.Listed = false }, Healthy, ""},
		"a condition is unmet":      {func(o *Observation) { o.Nodes[3].Talos.Ready = false }, Unhealthy, "n3 not-running"},
		"a scheduler is not ready":  {func(o *Observation) { o.Nodes[1].Talos.UnreadyPods = []talos.Component{talos.Scheduler} }, Unhealthy, "n1 not-running"},
		"a controller fails":        {func(o *Observation) { o.fail(talos.Failure{Attempts: 3}) }, Unhealthy, "n3 controller-failing"},
		"a boot task has failed":    {func(o *Observation) { o.fail(talos.Failure{Attempts: 1, BootTask: true}) }, Unhealthy, "n3 controller-failing"},
		"a controller stumbles":     {func(o *Observation) { o.fail(talos.Failure{Attempts: 2}) }, Healthy, ""},
		"noise of a boot":           {func(o *Observation) { o.fail(talos.Failure{Attempts: 9, Transient: true}) }, Healthy, ""},
		"a cure is not tried yet":   {func(o *Observation) { o.fail(talos.Failure{Attempts: 9, Outdated: true}) }, Unknown, "n3 controller-retrying"},
		"a diagnostic":              {func(o *Observation) { o.Nodes[3].Talos.Diagnostics = []talos.Diagnostic{{ID: "kubelet-csr"}} }, Unhealthy, "n3 diagnostic"},
		"an alarm":                  {func(o *Observation) { o.Etcd.Alarms = []talos.Alarm{{MemberID: 2, Type: talos.AlarmNoSpace}} }, Unhealthy, "n1 etcd-alarm"},
		"a member too many":         {func(o *Observation) { o.Etcd.Members = append(o.Etcd.Members, talos.Member{ID: 9}) }, Unhealthy, " etcd-members"},
		"one in another site":       {func(o *Observation) { o.Partial, o.Etcd.Members = true, append(o.Etcd.Members, talos.Member{ID: 9}) }, Healthy, ""},
		"members have other names":  {func(o *Observation) { o.Etcd.Members[0].Hostname, o.Etcd.Members[0].PeerURLs = "x", nil }, Healthy, ""},
		"etcd is nearly full":       {func(o *Observation) { o.member("n2", func(s *EtcdStatus) { s.DBSize = quota / 100 * 81 }) }, Healthy, "n2 etcd-size"},
		"a CA ends in 31 days":      {func(o *Observation) { o.expire("etcd-ca", 31) }, Healthy, ""},
		"a CA ends in 29 days":      {func(o *Observation) { o.expire("etcd-ca", 29) }, Healthy, " certificate-expires"},
		"a CA has ended":            {func(o *Observation) { o.expire("etcd-ca", -1) }, Unhealthy, " certificate-expired"},
		"our certificate has ended": {func(o *Observation) { o.expire(talos.ClientCertificate, -1) }, Unknown, " certificate-expired"},
		"the control planes are down": {
			func(o *Observation) { o.controlPlanesReport(talos.Running{}) }, Unhealthy, "n0 unreachable,n1 unreachable,n2 unreachable,n3 kubernetes-unreachable",
		},
		"they refuse us": {
			func(o *Observation) { o.controlPlanesReport(talos.Running{Err: talos.ErrNotAuthorized}) }, Unknown, "n0 no-access,n1 no-access,n2 no-access",
		},
		"they answer too slowly": {
			func(o *Observation) { o.controlPlanesReport(talos.Running{Reached: true, Err: errors.New("timeout")}) }, Unknown, "n0 incomplete,n1 incomplete,n2 incomplete",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := sound()
			c.change(&o)
			v := Judge(o)
			found := make([]string, 0, len(v.Findings))
			for _, f := range v.Findings {
				if found = append(found, f.Node+" "+string(f.Code)); strings.Contains(f.Hint, "NAME") || strings.Contains(f.Hint, "HOST") {
					t.Errorf("the remedy %q is not complete", f.Hint)
				}
			}
			if got := strings.Join(found, ","); v.Status != c.status || got != c.found {
				t.Errorf("%s with %q, want %s with %q", v.Status, got, c.status, c.found)
			}
		})
	}
}

func TestTheRemedyForNoSpaceDependsOnWhatIsInUse(t *testing.T) {
	t.Parallel()
	for inUse, command := range map[int64]string{quota / 2: "`provision cluster defrag prod`", quota: "`provision config apply --cluster prod`"} {
		o := sound()
		o.Etcd.Alarms = []talos.Alarm{{MemberID: 1, Type: talos.AlarmNoSpace}}
		o.member("n0", func(s *EtcdStatus) {
			s.DBSize, s.DBInUse, s.Errors = quota, inUse, []string{"memberID:1 alarm:NOSPACE"}
		})
		if found := Judge(o).Findings; len(found) != 1 || !strings.Contains(found[0].Hint, command) {
			t.Errorf("with %d bytes in use: %+v, want only the alarm with %s", inUse, found, command)
		}
	}
}

func TestTalosIsToldNoAddressesIfEtcdOrAKubeletUsesOthers(t *testing.T) {
	t.Parallel()
	others := talos.HealthRequest{OtherAddresses: true}
	for name, c := range map[string]struct {
		change func(*Observation)
		want   talos.HealthRequest
	}{
		"one network": {func(*Observation) {}, talos.HealthRequest{ControlPlanes: []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}, Workers: []string{"10.0.0.4"}}},
		"etcd":        {func(o *Observation) { o.Etcd.Members[1].PeerURLs = []string{"https://10.9.0.2:2380"} }, others},
		"a kubelet":   {func(o *Observation) { o.Nodes[3].Object.Addresses = []string{"10.9.0.4"} }, others},
	} {
		o := sound()
		c.change(&o)
		if diff := cmp.Diff(c.want, o.HealthRequest()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestARotationIsTheLikelyCauseOnlyForAMachineOfTheCluster(t *testing.T) {
	t.Parallel()
	const command = "`provision cluster rotate prod --from-cluster --talosconfig FILE`"
	for _, installed := range []bool{true, false} {
		o := sound()
		o.Nodes[3].Installed, o.Nodes[3].Talos = installed, talos.Running{State: talos.Configured, WrongPKI: true, Err: talos.ErrWrongPKI}
		f := Judge(o).Findings[0]
		if f.Code != WrongCluster || !strings.Contains(f.Hint, command) || (f.Hint == RotatedTalosCAHint.For(o.subject())) != installed {
			t.Errorf("installed: %t: %+v", installed, f)
		}
	}
}

func TestARotationIsOnlyAdvisedForACAThatItCanReplace(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		days    time.Duration
		advised bool
	}{
		{"talos-ca", 29, true}, {"kubernetes-ca", 29, true}, {"aggregator-ca", 29, true}, {"aggregator-ca", -1, true},
		{"kubernetes-ca", -1, false}, {"etcd-ca", 29, false}, {"etcd-ca", -1, false}, {talos.ClientCertificate, 29, false},
	} {
		o := sound()
		o.expire(c.name, c.days)
		if hint := Judge(o).Findings[0].Hint; hint == "" || strings.Contains(hint, "`provision cluster rotate prod --secrets "+c.name+"`") != c.advised {
			t.Errorf("%s in %d days: %q", c.name, c.days, hint)
		}
	}
}

func TestCredentialsThatAllNodesRejectAreTakenToBeOutdatedWithoutAnyState(t *testing.T) {
	t.Parallel()
	o := sound()
	for i := range o.Nodes {
		o.Nodes[i].Talos = talos.Running{State: talos.Configured, WrongPKI: true, Err: talos.ErrWrongPKI}
	}
	found := Judge(o).Findings
	if len(found) != len(o.Nodes) || slices.ContainsFunc(found, func(f Finding) bool { return f.Hint != RotatedTalosCAHint.For(o.subject()) }) {
		t.Errorf("got %+v", found)
	}
}
