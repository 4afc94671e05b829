package talos_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clusterapi "github.com/siderolabs/talos/pkg/machinery/api/cluster"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/provisioner/talos"
)

// checker streams lines and ends with err. hang keeps the stream open.
type checker struct {
	clusterapi.UnimplementedClusterServiceServer
	lines   []string
	err     error
	request chan *clusterapi.HealthCheckRequest
}

func (c *checker) HealthCheck(r *clusterapi.HealthCheckRequest, stream clusterapi.ClusterService_HealthCheckServer) error {
	c.request <- r
	for _, line := range c.lines {
		if err := stream.Send(&clusterapi.HealthCheckProgress{Message: line}); err != nil {
			return err
		}
	}
	return c.err
}

func TestHealthStreamsWhatTheNodeSays(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		err  error
		want error
		text string
	}{
		"healthy":   {},
		"unhealthy": {errors.New("context deadline exceeded"), talos.ErrUnhealthy, "waiting for etcd to be healthy: OK"},
		"a worker":  {status.Error(codes.Unimplemented, "health check is only available on control plane nodes"), talos.ErrNotSupported, "only available on control plane"},
		"cut off":   {status.Error(codes.Unavailable, "closing"), nil, `"waiting for etcd to be healthy: OK"`},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ca := newCA(t)
			node := &checker{err: tt.err, lines: []string{"discovered nodes: x", "waiting for etcd to be healthy: OK\n"}, request: make(chan *clusterapi.HealthCheckRequest, 1)}
			admin := adminOf(t, ca, (&fake{ca: ca, cluster: node}).start(t))
			var lines []string
			err := admin.Health(t.Context(), "127.0.0.1", talos.HealthRequest{
				ControlPlanes: []string{"10.0.0.1"}, Workers: []string{"10.0.0.2"}, Timeout: time.Minute,
			}, func(line string) { lines = append(lines, line) })
			if tt.err == nil && err != nil || tt.err != nil && (err == nil || !strings.Contains(err.Error(), tt.text)) {
				t.Errorf("error = %v, want %q", err, tt.text)
			}
			if tt.want != nil && !errors.Is(err, tt.want) || tt.want == nil && errors.Is(err, talos.ErrUnhealthy) {
				t.Errorf("error = %v, want %v", err, tt.want)
			}
			if diff := cmp.Diff([]string{"discovered nodes: x", "waiting for etcd to be healthy: OK"}, lines); diff != "" {
				t.Errorf("progress (-want +got):\n%s", diff)
			}
			got := <-node.request
			if got.GetWaitTimeout().AsDuration() != time.Minute || !cmp.Equal(got.GetClusterInfo().GetControlPlaneNodes(), []string{"10.0.0.1"}) ||
				!cmp.Equal(got.GetClusterInfo().GetWorkerNodes(), []string{"10.0.0.2"}) {
				t.Errorf("request = %v", got)
			}
		})
	}
}

// The node compares the given nodes with those in Kubernetes and waits until they are equal.
func TestHealthEndsBeforeItComparesNodesThatDiffer(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		lines []string
		other bool
		want  error
	}{
		{[]string{"waiting for etcd to be healthy: OK", "waiting for all k8s nodes to report: ..."}, true, nil},
		{[]string{"waiting for etcd to be healthy: OK", "waiting for all k8s nodes to report: ..."}, false, talos.ErrUnhealthy},
		{[]string{"waiting for etcd to be healthy: no leader"}, true, talos.ErrUnhealthy},
	} {
		ca := newCA(t)
		node := &checker{err: errors.New("context deadline exceeded"), lines: tt.lines, request: make(chan *clusterapi.HealthCheckRequest, 1)}
		admin := adminOf(t, ca, (&fake{ca: ca, cluster: node}).start(t))
		err := admin.Health(t.Context(), "127.0.0.1", talos.HealthRequest{ControlPlanes: []string{"10.0.0.1"}, OtherNodes: tt.other}, nil)
		if !errors.Is(err, tt.want) {
			t.Errorf("%v, other nodes: %t: %v, want %v", tt.lines, tt.other, err, tt.want)
		}
	}
}

func TestI9TheHealthCheckDoesNotRepeatTheLogOfAService(t *testing.T) {
	t.Parallel()
	const line = `waiting for kubelet to be healthy: 10.0.0.2: service "kubelet" not in expected state "Running": current state [Waiting] ` +
		`Error running Containerd(kubelet), going to restart forever: task "kubelet" failed: exit code 1 (last log "invalid argument \"hunter2\"")`
	ca := newCA(t)
	node := &checker{err: errors.New("context deadline exceeded"), lines: []string{line}, request: make(chan *clusterapi.HealthCheckRequest, 1)}
	var told string
	err := adminOf(t, ca, (&fake{ca: ca, cluster: node}).start(t)).Health(t.Context(), "127.0.0.1", talos.HealthRequest{}, func(line string) { told += line })
	if err == nil || strings.Contains(told+err.Error(), "hunter2") || !strings.Contains(err.Error(), `task "kubelet" failed: exit code 1`) {
		t.Errorf("it tells %q, and ends with %v", told, err)
	}
}
