package health

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/talos"
)

// scriptedAdmin is an Admin whose answers are set by a test.
type scriptedAdmin struct {
	live.Talos
	running   map[string]talos.Running
	health    map[string]error
	healthAt  []string
	requested talos.HealthRequest
}

func (a *scriptedAdmin) Inspect(_ context.Context, host string) talos.Running { return a.running[host] }

func (a *scriptedAdmin) Kubeconfig(context.Context, string) ([]byte, error) {
	return nil, errors.New("connection refused")
}

func (a *scriptedAdmin) Health(_ context.Context, host string, request talos.HealthRequest, progress func(string)) error {
	a.healthAt, a.requested = append(a.healthAt, host), request
	progress("waiting for etcd to be healthy")
	return a.health[host]
}

func threeNodes(admin live.Talos) *Cluster {
	node := func(name, ip string, controlPlane bool) member {
		role := "worker"
		if controlPlane {
			role = "controlplane"
		}
		return member{Node: inventory.Node{Name: name, Cluster: "prod", IP: ip, TalosVersion: "v1.13.9"}, role: role}
	}
	return &Cluster{Name: "prod", admin: admin, nodes: []member{node("a", "10.0.0.1", true), node("b", "10.0.0.2", true), node("c", "10.0.0.3", false), node("d", "", false)}}
}

func TestHealthSaysHowANodeDiffersFromTheInventory(t *testing.T) {
	t.Parallel()
	good := talos.Running{State: talos.Configured, Reached: true, Version: "v1.13.9", Stage: "running", Ready: true, Role: "controlplane", Kubernetes: talos.Node{Registered: true, Ready: true}}
	for name, tc := range map[string]struct {
		seen func(talos.Running) talos.Running
		want string
	}{
		"good":     {func(r talos.Running) talos.Running { return r }, ""},
		"cordoned": {func(r talos.Running) talos.Running { r.Kubernetes.Unschedulable = true; return r }, ""},
		"role":     {func(r talos.Running) talos.Running { r.Role = "worker"; return r }, "role worker, not controlplane"},
		"hostname": {func(r talos.Running) talos.Running { r.Hostname = "talos-x"; return r }, "hostname talos-x, not a"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var h Node
			h.compare(threeNodes(nil).nodes[0], tc.seen(good))
			if got := strings.Join(h.Drift, "\n"); got != tc.want {
				t.Errorf("problems %q, want %q", got, tc.want)
			}
		})
	}
}

// If a control plane node cannot be reached, the next one is asked. If a node answers that the
// cluster is unhealthy, this is the result.
func TestHealthAsksTheNextControlPlaneOnlyWhereOneCannotAnswer(t *testing.T) {
	t.Parallel()
	unhealthy := errors.Join(talos.ErrUnhealthy, errors.New("etcd member is missing"))
	for name, tc := range map[string]struct {
		health map[string]error
		asked  []string
		passed bool
	}{
		"healthy":       {nil, []string{"10.0.0.1"}, true},
		"first is down": {map[string]error{"10.0.0.1": errors.New("refused")}, []string{"10.0.0.1", "10.0.0.2"}, true},
		"all are down":  {map[string]error{"10.0.0.1": errors.New("refused"), "10.0.0.2": errors.New("refused")}, []string{"10.0.0.1", "10.0.0.2"}, false},
		"unhealthy":     {map[string]error{"10.0.0.1": unhealthy}, []string{"10.0.0.1"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			admin := &scriptedAdmin{health: tc.health}
			got, err := threeNodes(admin).Check(t.Context(), time.Minute, func(string) {})
			if err != nil || got.Passed != tc.passed || (got.Error == "") != tc.passed || len(got.Messages) != len(tc.asked) {
				t.Errorf("check %+v, error %v", got, err)
			}
			if diff := cmp.Diff(tc.asked, admin.healthAt); diff != "" {
				t.Errorf("nodes that were asked (-want +got):\n%s", diff)
			}
			want := talos.HealthRequest{ControlPlanes: []string{"10.0.0.1", "10.0.0.2"}, Workers: []string{"10.0.0.3"}, Timeout: time.Minute}
			if diff := cmp.Diff(want, admin.requested); diff != "" {
				t.Errorf("request (-want +got):\n%s", diff)
			}
		})
	}
}
