package live

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// Locate looks for a member that may have left an address, and returns nil unless its machine has proven to be somewhere (I5).
// Members has it there from then on. It is cheap enough for a wait.
func (c *Cluster) Locate(ctx context.Context, name, last string) (*observation.Machine, error) {
	n, err := c.Node(name)
	if err != nil {
		return nil, err
	}

	observer, err := c.shareObserver()
	if err != nil {
		return nil, err
	}

	m := observer.Locate(ctx, n, last)
	if m == nil || !c.placeMember(name, m.Host) {
		c.placeMember(name, last) // the caller goes on waiting there

		return nil, ctx.Err()
	}

	return m, nil
}

// placeMember refuses the address of another member, because the calls of a rollout name a node by its address.
func (c *Cluster) placeMember(name, host string) bool {
	if owner, isTaken := c.MemberAt(host); isTaken {
		return owner.Name == name
	}

	c.MoveMember(name, host)

	return true
}

// observerPolls is for how many polls the searches use one reading of the state and of the cluster's lists, because a hundred
// nodes may reboot at a time.
const observerPolls = 3

func (c *Cluster) shareObserver() (*observation.Observer, error) {
	c.searches.Lock()
	defer c.searches.Unlock()

	if c.searches.observer != nil && time.Since(c.searches.began) < observerPolls*c.Poll {
		return c.searches.observer, nil
	}

	observer, err := c.Observer()
	if err == nil {
		c.searches.observer, c.searches.began = observer, time.Now()
	}

	return observer, err
}

// LocateControlPlanes is for a caller that has not observed the nodes, and has reached no control plane at its ip. It reports
// whether one is elsewhere.
func (c *Cluster) LocateControlPlanes(ctx context.Context) bool {
	planes := slices.DeleteFunc(c.Members(), func(n inventory.Node) bool { return n.MachineType() == "worker" || c.Machine(n) != nil })
	hasMoved := make([]bool, len(planes))

	var searches errgroup.Group

	searches.SetLimit(parallelKubeconfigs)

	for i, n := range planes {
		searches.Go(func() error {
			m, err := c.Locate(ctx, n.Name, n.IP)
			hasMoved[i] = m != nil && m.Host != n.IP

			return err
		})
	}

	_ = searches.Wait() // the caller reports why it has reached none

	return slices.Contains(hasMoved, true)
}
