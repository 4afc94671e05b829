package talos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	clusterapi "github.com/siderolabs/talos/pkg/machinery/api/cluster"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// defaultHealthTimeout is shorter than that of talosctl health, because the caller waits separately
// for a new cluster.
const defaultHealthTimeout = 5 * time.Minute

// healthGrace is additional time for the node to say what was missing.
const healthGrace = 15 * time.Second

// comparesNodes is how the message begins after which Talos has been checked and Kubernetes follows
// (siderolabs/talos, pkg/cluster/check/default.go, in the branches 1.9 to 1.14).
const comparesNodes = "waiting for all k8s nodes to report:"

// addressChecks begin the conditions that need etcd and the kubelet to use the address by which Talos knows a node.
var addressChecks = []string{"waiting for etcd members to be consistent across nodes:", "waiting for etcd members to be control plane nodes:", comparesNodes}

// unmet reports whether a line says why a condition does not hold yet (pkg/conditions/poll.go).
func unmet(line string) bool {
	_, result, _ := strings.Cut(line, ": ")
	return strings.HasPrefix(line, "waiting for ") && !slices.Contains([]string{"", "...", "OK", "SKIP"}, result)
}

// HealthRequest describes the expected cluster.
type HealthRequest struct {
	// ControlPlanes and Workers are the IP addresses of the nodes. If both are empty, the node uses
	// those from Kubernetes.
	ControlPlanes, Workers []string
	// OtherNodes means that Kubernetes has other nodes than these. The check then ends before the
	// node compares them, because that would fail. Talos itself has been checked by then.
	OtherNodes bool
	// OtherAddresses means that etcd or a kubelet uses a second address of its node. Talos only knows these through
	// cluster discovery, so the check ends without an error at a failing condition that depends on them.
	OtherAddresses bool
	// Once ends the check at the first condition that does not hold, instead of waiting for it.
	Once bool
	// Endpoint is host and port of the Kubernetes API to check. "" means the endpoint in the node's config.
	Endpoint string
	// Timeout is how long the node waits for a healthy cluster. 0 means 5 min.
	Timeout time.Duration
}

// Health lets a control plane node check its cluster: etcd, API servers, kubelets, and whether the
// nodes are Ready. progress is called with each line of the node, and may be nil. If the cluster is
// unhealthy, the error is an ErrUnhealthy. On a worker, it is an ErrNotSupported.
func (a Admin) Health(ctx context.Context, host string, request HealthRequest, progress func(string)) error {
	timeout := request.Timeout
	if timeout <= 0 {
		timeout = defaultHealthTimeout
	}
	return a.callWithin(ctx, timeout+healthGrace, host, func(ctx context.Context, c *session) error {
		stream, err := c.ClusterHealthCheck(ctx, timeout, &clusterapi.ClusterInfo{
			ControlPlaneNodes: request.ControlPlanes, WorkerNodes: request.Workers, ForceEndpoint: request.Endpoint,
		})
		if err != nil {
			return callError(ctx, "checking the cluster", host, err)
		}
		var last string
		for {
			message, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return healthError(ctx, host, last, err)
			}
			if text := message.GetMetadata().GetError(); text != "" { //nolint:staticcheck // old nodes report errors here
				return fmt.Errorf("%w, as reported by %s: %s", ErrUnhealthy, host, withoutServiceLog(text))
			}
			last = withoutServiceLog(strings.TrimSpace(message.GetMessage()))
			if progress != nil && last != "" {
				progress(last)
			}
			if ends, err := request.endsAt(last, host); ends {
				return err
			}
		}
	})
}

// withoutServiceLog hides the quoted text in the last event of a service (pkg/cluster/check/service.go). The event may be
// that of any node, and repeat its config (I9).
func withoutServiceLog(line string) string {
	const event = "current state ["
	if before, after, found := strings.Cut(line, event); found {
		return before + event + unknownConfig(append(coreServices(), "Running")...).clean(after)
	}
	return line
}

// endsAt reports whether the caller needs no more of the check after a line, and with which result.
func (r HealthRequest) endsAt(line, host string) (bool, error) {
	needsAddresses := slices.ContainsFunc(addressChecks, func(check string) bool { return strings.HasPrefix(line, check) })
	switch {
	case r.OtherNodes && strings.HasPrefix(line, comparesNodes), r.OtherAddresses && needsAddresses && unmet(line):
		return true, nil
	case r.Once && unmet(line):
		return true, fmt.Errorf("%w, as reported by %s: %s", ErrUnhealthy, host, line)
	}
	return false, nil
}

// healthError distinguishes an unhealthy cluster from a check that did not finish. It contains what
// the node was waiting for.
func healthError(ctx context.Context, host, last string, err error) error {
	switch s := status.Convert(err); {
	case ctx.Err() == nil && (s.Code() == codes.Unknown || s.Code() == codes.DeadlineExceeded):
		return fmt.Errorf("%w, as reported by %s: %s: %s", ErrUnhealthy, host, withoutServiceLog(s.Message()), last)
	case last != "":
		return fmt.Errorf("%w (last check: %q)", callError(ctx, "checking the cluster", host, err), last)
	}
	return callError(ctx, "checking the cluster", host, err)
}
