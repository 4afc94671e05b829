package sweep

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// headStart is how long the likeliest address is asked alone. A node that works answers sooner, and the timeouts of a silent
// one do not add up.
const headStart = 500 * time.Millisecond

// listAddresses returns where a member may be, the likeliest address first.
func (c *Cluster) listAddresses(m *Member, lists func() observation.Lists) []string {
	if m.IsLocated {
		return []string{m.Host}
	}

	return observation.Leads{Node: m.Node, Seen: []string{m.Host}, Known: m.Known, Record: m.Record, Leases: c.Leases, Lists: lists()}.List()
}

// indexLists returns what the cluster has last said about the addresses of its members.
func (c *Cluster) indexLists() observation.Lists {
	return observation.IndexLists(c.Discovered, observation.RegistrationsOf(c.Nodes))
}

// readDiscovery asks Talos for its list, which still has the members' addresses when Kubernetes does not answer.
func (c *Cluster) readDiscovery(ctx context.Context) {
	c.Discovered = nil

	isSought := func(m *Member) bool { return m.Talos != nil && !m.IsLocated && !m.Answers() }
	witness := slices.IndexFunc(c.Members, func(m *Member) bool { return m.Answers() && m.Directory != nil })

	if witness >= 0 && slices.ContainsFunc(c.Members, isSought) {
		m := c.Members[witness]
		c.Discovered, _ = m.Directory.Members(ctx, m.Host) // without an answer, the other addresses must do
	}
}

// sighting is what has answered at one address.
type sighting struct {
	running talos.Running
	foreign string
}

func (s sighting) isOwn() bool { return s.running.Reached && s.foreign == "" }

// locate takes the first of the addresses at which the member answers. If there is none, it keeps what it has seen at the first.
func (m *Member) locate(ctx context.Context, hosts []string) {
	seen := m.askAll(ctx, hosts)
	at := seen[max(slices.IndexFunc(seen, sighting.isOwn), 0)]

	m.Running, m.Foreign, m.Asked = at.running, at.foreign, time.Now()

	if m.Answers() && !m.IsLocated {
		m.Host = m.Running.Host
	}
	if m.Foreign == "" && m.Running.Role != "" {
		m.ControlPlane = m.Running.IsControlPlane()
	}
}

// askAll waits for the first address, so that a member with several is not taken for one that has moved. One that is known to
// have moved does not cost each sweep that timeout.
func (m *Member) askAll(ctx context.Context, hosts []string) []sighting {
	seen := make([]sighting, max(len(hosts), 1))
	if len(hosts) == 0 {
		return seen
	}

	ask := func(ctx context.Context, i int) bool {
		seen[i].running = m.Read(ctx, hosts[i])
		seen[i].foreign = m.explainForeign(seen[i].running)

		return seen[i].isOwn()
	}

	ctx, endAll := context.WithCancel(ctx)
	defer endAll()

	searching, endSearch := context.WithCancel(ctx)
	defer endSearch()

	firstHasFailed := make(chan struct{})

	var others sync.WaitGroup

	for i := 1; i < len(hosts); i++ {
		others.Go(func() {
			isFound := awaitTurn(searching, firstHasFailed, headStart) && ask(searching, i) && seen[i].running.Err == nil

			if isFound && hosts[i] == m.Host {
				endAll()
			} else if isFound {
				endSearch()
			}
		})
	}

	if ask(ctx, 0) {
		endSearch()
	} else {
		close(firstHasFailed)
	}

	others.Wait()

	return seen
}

// awaitTurn returns false if ctx ends before the signal or the delay.
func awaitTurn(ctx context.Context, signal <-chan struct{}, delay time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-signal:
	case <-time.After(delay):
	}

	return ctx.Err() == nil
}

func (m *Member) compare(shown identity.Facts) (identity.Key, bool, string) {
	return identity.Compare([]identity.Facts{m.Facts(), m.Known.Facts, m.Record.TalosFacts}, shown)
}

// IsIdentifiedBy reports whether some facts are those of the member's board.
func (m *Member) IsIdentifiedBy(shown identity.Facts) bool {
	key, agrees, _ := m.compare(shown)

	return agrees && key.OfOneNode()
}

// explainForeign says why a Talos of the cluster is not the member's, or returns "". Another address than its ip may have
// been given away, so there the machine or its name must match (I14).
func (m *Member) explainForeign(r talos.Running) string {
	if !r.Reached {
		return ""
	}

	isNamed := r.Kubernetes.Name == m.Name
	fileKey, fileAgrees, _ := identity.Compare([]identity.Facts{m.Facts()}, r.Facts)
	fitsAtIP := r.Host == m.IP && (fileKey == "" || fileAgrees)
	fitsFile := isNamed && (fitsAtIP || fileAgrees && fileKey.OfOneNode())

	switch key, agrees, why := m.compare(r.Facts); {
	case agrees && key.OfOneNode():
		return ""
	case fitsFile: // after a swap of its mainboard, only the state has the old values
		return ""
	case !agrees && key != "" && (key != identity.KeySerial || !isNamed): // the inventory may have the board's serial, which Talos does not report
		return why
	case r.Host != m.IP && !isNamed && !m.IsLocated:
		return "it could not be verified as " + m.Name
	}

	return ""
}
