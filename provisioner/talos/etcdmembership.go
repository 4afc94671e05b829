package talos

import (
	"context"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
)

// Since Talos 1.15, a controller decides how etcd gets its data, and only then loads the service
// (internal/app/machined/pkg/controllers/etcd/membership.go and service.go).

// readMembership returns nil before Talos 1.15, for a worker, and for a phase that this program does not know.
func readMembership(ctx context.Context, c *session) (*etcd.MembershipStatusSpec, error) {
	status, err := safe.StateGetByID[*etcd.MembershipStatus](ctx, c.State(), etcd.MembershipStatusID)
	if err != nil {
		return nil, unlessAbsent("the etcd membership", err)
	}

	if !status.TypedSpec().Phase.IsAMembershipPhase() {
		return nil, nil //nolint:nilnil // as the comment says
	}

	return status.TypedSpec(), nil
}

// awaitsCluster reports whether the node accepts a bootstrap. With a member ID, it still has the data of an interrupted learner.
func awaitsCluster(membership *etcd.MembershipStatusSpec) bool {
	return membership != nil && membership.Phase == etcd.MembershipPhaseJoining && membership.MemberID == ""
}

// readEtcdMembership gives an etcd that is no service yet the state that the service of an older Talos would have.
func (r *Running) readEtcdMembership(ctx context.Context, c *session) error {
	if r.Role == machinetype.TypeWorker.String() {
		return nil
	}

	membership, err := readMembership(ctx, c)
	if membership == nil {
		return err
	}

	r.Etcd.Phase = membership.Phase.String()
	if r.Etcd.ID != "" {
		return nil
	}

	r.Etcd.State, r.Etcd.Message = "Waiting", "its membership is in the phase "+r.Etcd.Phase
	if awaitsCluster(membership) {
		r.Etcd.State, r.Etcd.Waiting = "Preparing", true
	}

	return nil
}

func etcdAwaitsCluster(ctx context.Context, c *session) (bool, error) {
	membership, err := readMembership(ctx, c)

	return awaitsCluster(membership), err
}

// lacksBootstrapRequest is false while the controller has not seen a request, which an attempt to join delays by up to 15 seconds.
// It marks a request that it has handled with its finalizer.
func lacksBootstrapRequest(ctx context.Context, c *session) (bool, error) {
	request, err := safe.StateGetByID[*etcd.BootstrapRequest](ctx, c.State(), etcd.BootstrapRequestID)

	switch {
	case state.IsNotFoundError(err):
		return true, nil
	case err != nil:
		return false, err
	}

	return request.Metadata().Phase() != resource.PhaseRunning || !request.Metadata().Finalizers().Empty(), nil
}
