// Package compare finds the drift between two machine configs, and what applying each difference does to a node.
// The plan, the rollout, `config diff` and the health of a cluster all use it to compare a node with the inventory.
//
// Only a Change has values of a config, and no error of this package contains one (I9).
package compare

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Reader reads the configs of a running node. talos.Admin implements it.
type Reader interface {
	Configs(ctx context.Context, host string) (active, stored []byte, err error)
	Inspect(ctx context.Context, host string) talos.Running
	Hardware(ctx context.Context, host string) (canonical.Hardware, error)
}

// Node is how one node differs.
type Node struct {
	Drift
	// Active is the config that runs.
	Active machineconfig.Config
	// NewHost is where the node will answer, if the wanted config moves it.
	NewHost string
	// Values are those of the Drift, separated by spaces.
	Values string
	// Rotated means that the wanted config is refused, and that the cluster's CAs have been rotated since its secrets were written.
	Rotated bool
}

// Unstored is the key of a node that runs the wanted config, but would boot another one.
var Unstored = Key{Path: "(the config for the next boot)", Change: "changed"}

// known spares a rollout from comparing all nodes again before each one.
var known = memo.Table[Node]{Keep: 5 * time.Minute, Size: memo.PerNode}

// OfNode reads the configs of a node at a host, and compares them with the wanted one.
func OfNode(ctx context.Context, r Reader, host string, n inventory.Node, wanted machineconfig.Config) (Node, error) {
	active, stored, err := r.Configs(ctx, host)
	if err != nil {
		return Node{}, err
	}
	d, err := known.Get(memo.KeyOf(active, stored, []byte(wanted.Digest()), []byte(provenance(wanted)), []byte(n.ID())), func() (Node, error) {
		return compareNode(n, observed{}, active, stored, wanted)
	})
	if err != nil {
		return d, err
	}
	seen, err := d.observe(ctx, r, host)
	if err == nil && seen != (observed{}) {
		d, err = compareNode(n, seen, active, stored, wanted)
	}
	if err == nil && len(d.Keys) > 0 {
		if err := wanted.Lacks(n, d.Active, ""); err != nil {
			return Node{}, err
		}
		d.NewHost = newHost(host, n.IP, d.Active.Addresses(), d.Whole.Addresses())
	}
	return d, err
}

func compareNode(n inventory.Node, seen observed, active, stored []byte, wanted machineconfig.Config) (d Node, err error) {
	if slices.Equal(active, wanted.Data()) { // as on most nodes, and parsing is dear
		d.Active = wanted
	} else if d.Active, err = machineconfig.Parse(active); err != nil {
		return d, errors.New("its machine config cannot be read")
	}
	if wanted, err = wanted.ForCard(n, d.Active.CardMAC()); err != nil {
		return d, err
	}
	d.Drift, err = Configs(seen.of(d.Active), wanted)
	d.Rotated = d.Refusal != "" && RotatedSince(d.Active, wanted)
	if d.Values = strings.Join(d.Drift.Values(), " "); err != nil || len(d.Keys) > 0 || stored == nil || slices.Equal(active, stored) {
		return d, err
	}
	next, err := machineconfig.Parse(stored)
	if err != nil {
		return d, errors.New("its stored machine config cannot be read")
	}
	atBoot, err := Configs(next, wanted)
	if len(atBoot.Keys) > 0 {
		d.Keys = []Key{Unstored}
	}
	return d, err
}

// newHost returns the address that takes the place of host, or "" if the node is expected to keep that.
func newHost(host, ip string, before, after []netip.Addr) string {
	current, _ := netip.ParseAddr(host) // no config has the zero address
	named, _ := netip.ParseAddr(ip)
	added := slices.IndexFunc(after, func(a netip.Addr) bool { return !slices.Contains(before, a) && a.Is4() == current.Is4() })
	switch {
	case slices.Contains(after, current):
		return ""
	case slices.Contains(after, named):
		return ip
	case !slices.Contains(before, current): // it is a lease
		return ""
	case added >= 0:
		return after[added].String()
	case ip != host:
		return ip // DHCP may have it reserved
	}
	return ""
}
