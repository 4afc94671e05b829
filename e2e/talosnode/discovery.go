package talosnode

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	clusterres "github.com/siderolabs/talos/pkg/machinery/resources/cluster"
)

// discovers reports whether the config has a discovery service. Without any registry, a node
// knows no members, not even itself (Talos: controllers/cluster/local_affiliate.go).
func (s *system) discovers() bool {
	cfg := s.active()
	return cfg != nil && len(cfg.DiscoveryServiceConfigs()) > 0
}

// serveMembers brings the resources Member up to date for a reader, and keeps them so for a watch. To do
// that on every node at every change would take cubic time to start a cluster.
func (s *system) serveMembers(ctx context.Context, verb state.Verb) {
	changed := s.cluster.watch()
	s.publishMembers()
	if verb != state.Watch {
		return
	}
	s.work.Go(func() {
		for {
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
			changed = s.cluster.watch()
			s.publishMembers()
		}
	})
}

func (s *system) publishMembers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	members, discovers, current := map[string]clusterres.MemberSpec{}, s.discovers(), false
	s.cluster.read(func() {
		if current, s.membersIndex = s.membersIndex == s.cluster.index, s.cluster.index; current || !discovers {
			return
		}
		holder := s.cluster.vipHolder()
		for _, p := range s.cluster.sorted {
			if !p.undiscovered {
				members[strings.ToLower(p.hostname)] = memberOf(p, p == holder)
			}
		}
	})
	if current {
		return
	}
	present := make([]string, 0, len(members))
	for name, spec := range members {
		present = append(present, name)
		modify(s, clusterres.NewMember(clusterres.NamespaceName, name), func(r *clusterres.Member) { *r.TypedSpec() = spec })
	}
	s.keepOnly(clusterres.NewMember(clusterres.NamespaceName, ""), present) // others have left, or changed their names
}

func memberOf(p *peer, holdsVIP bool) clusterres.MemberSpec {
	spec := clusterres.MemberSpec{
		NodeID: p.key, Hostname: p.hostname, MachineType: machine.TypeWorker,
		OperatingSystem: "Talos (" + p.version + ")", Addresses: slices.Clone(p.addresses),
	}
	if holdsVIP { // a member has every routed address (Talos: controllers/cluster/local_affiliate.go)
		for _, shared := range p.network.Shared {
			spec.Addresses = append(spec.Addresses, shared.TypedSpec().Address.Addr())
		}
		slices.SortFunc(spec.Addresses, netip.Addr.Compare)
	}
	if p.controlPlane {
		spec.MachineType = machine.TypeControlPlane
		spec.ControlPlane = &clusterres.ControlPlane{APIServerPort: 6443}
	}
	return spec
}
