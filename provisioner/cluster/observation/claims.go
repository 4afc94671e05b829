package observation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Claims is what Kubernetes knows about the data on a machine. It also knows that while the machine is off.
type Claims struct {
	// Node is the name of its Node. Registered is false if there is none.
	Node       string
	Registered bool
	// All are those of the cluster that have a copy on it.
	All []workloads.Claim
	// HostPaths are where its pods write. They are only read if its Talos cannot list its directories.
	HostPaths []string
	// Err says why some or all of this is missing. APIFails means that there is a kubeconfig, with which not even the Nodes can be read.
	Err      error
	APIFails bool
	// FileFails means that this kubeconfig is the file of --kubeconfig, without which Kubernetes may well respond.
	FileFails bool
}

// ErrForeignKubeconfig means that the file of --kubeconfig leads to the Kubernetes API of another cluster.
var ErrForeignKubeconfig = errors.New("--kubeconfig belongs to another cluster")

// ClaimSource connects to the Kubernetes API of one cluster. It returns nil if the client cannot read claims.
type ClaimSource func(context.Context) (workloads.ClaimReader, error)

// ReadClaims asks Kubernetes once, and sets Claims of some machines of its cluster. The state may be nil.
func ReadClaims(ctx context.Context, connect ClaimSource, state *store.Store, observed ...*Machine) {
	if len(observed) == 0 {
		return
	}

	api, err := connect(ctx)
	if api == nil && err == nil {
		return
	}

	var read workloads.Claims
	if err == nil {
		read, err = api.ReadClaims(ctx)
		err = errors.Join(err, dropWipedCopies(read.All, state, observed[0].Node.Cluster))
	}

	for _, m := range observed {
		m.Claims = m.selectClaims(read, err)
		m.Claims.APIFails = api != nil && read.Nodes == nil && !errors.Is(err, workloads.ErrForbidden)
		if m.Claims.Registered && m.System != Configured {
			paths, failure := api.ListHostPaths(ctx, m.Claims.Node)
			m.Claims.HostPaths, m.Claims.Err = paths, errors.Join(err, failure)
		}
	}
}

func (m *Machine) selectClaims(read workloads.Claims, err error) *Claims {
	// Its file may have been renamed, or have got another ip, since it has last run.
	registered := cmp.Or(read.Nodes[m.Running.Kubernetes.Name], read.Nodes[m.Known.Address], read.Nodes[m.Node.Name], read.Nodes[m.Address()])
	own := &Claims{Node: cmp.Or(registered, m.Running.Kubernetes.Name, m.Node.Name), Registered: registered != "", Err: err}

	for _, claim := range read.All {
		if slices.ContainsFunc(claim.Copies, func(c workloads.Copy) bool { return c.Node == own.Node && !c.OfPeer }) {
			own.All = append(own.All, claim)
		}
	}

	return own
}

// dropWipedCopies distrusts a copy that was last confirmed before a job wiped its machine.
func dropWipedCopies(claims []workloads.Claim, state *store.Store, cluster string) error {
	if state == nil || len(claims) == 0 {
		return nil
	}

	known, err := state.Machines()
	wiped := map[string]time.Time{}
	for _, m := range known {
		if m.Cluster == cluster && m.Wiped.After(wiped[m.Node]) {
			wiped[m.Node] = m.Wiped
		}
	}

	for _, claim := range claims {
		for i, c := range claim.Copies {
			if !c.Confirmed.IsZero() && wiped[c.Node].After(c.Confirmed) {
				claim.Copies[i].Current = false
			}
		}
	}

	return err
}
