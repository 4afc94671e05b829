package talos

import (
	"context"
	"math"
	"net/netip"
	"slices"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
)

// Link is a network link that the node reports.
type Link struct {
	Name string
	// AltNames are the other names by which Talos finds the link, such as enx0cc47a000001.
	AltNames []string
	// MAC is the permanent address, which a bond does not change. A link without one has its
	// current address here.
	MAC string
	// Carrier means that the link is up and has a cable with a switch at its other end.
	Carrier bool
	// Down means that Talos has not switched the link on, so that its cable cannot be seen.
	Down bool
	// Addresses are filled in only by Prober.Links.
	Addresses []netip.Addr
	// Speed is in Mbit/s, or 0 if it is unknown.
	Speed  int
	Driver string
	// BusPath and PCIID are what a selector compares, such as 0000:01:00.0 and 8086:1572.
	BusPath, PCIID string
	// Physical is true for a card, and false for a bond, a VLAN or the loopback.
	Physical bool
	// Master is the bond or the bridge that the link is a member of, or "".
	Master string
}

// Links returns the links of a node in maintenance mode, sorted by name. For a configured node, the
// error is an ErrNotInMaintenance.
func (p Prober) Links(ctx context.Context, host string) ([]Link, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout())
	defer cancel()
	_, session, err := p.openMaintenance(ctx, host, "listing the links")
	if err != nil {
		return nil, err
	}
	defer session.Close()
	links, err := readLinks(ctx, session)
	if err == nil {
		err = readAddresses(ctx, session, links)
	}
	if err != nil {
		return nil, callError(ctx, "listing the links", host, err)
	}
	return links, nil
}

// Links returns the links of a configured node, sorted by name.
func (a Admin) Links(ctx context.Context, host string) ([]Link, error) {
	var links []Link
	err := a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		if links, err = readLinks(ctx, c); err != nil {
			return callError(ctx, "listing the links", host, err)
		}
		return nil
	})
	return links, err
}

// readAddresses adds their addresses to the links.
func readAddresses(ctx context.Context, c *session, links []Link) error {
	list, err := safe.StateListAll[*network.AddressStatus](ctx, c.State())
	if err != nil {
		return unlessAbsent("the addresses", err)
	}
	for r := range list.All() {
		if i := slices.IndexFunc(links, func(l Link) bool { return l.Name == r.TypedSpec().LinkName }); i >= 0 {
			links[i].Addresses = append(links[i].Addresses, r.TypedSpec().Address.Addr())
		}
	}
	return nil
}

func readLinks(ctx context.Context, c *session) ([]Link, error) {
	list, err := safe.StateListAll[*network.LinkStatus](ctx, c.State())
	if err != nil {
		return nil, err
	}
	links, names := make([]Link, 0, list.Len()), map[uint32]string{}
	for r := range list.All() {
		names[r.TypedSpec().Index] = r.Metadata().ID()
	}
	delete(names, 0) // no link has this index, and it means none
	for r := range list.All() {
		spec := r.TypedSpec()
		link := Link{
			Name: r.Metadata().ID(), AltNames: slices.Collect(network.AllLinkAliases(r)),
			Carrier: spec.LinkState, Driver: spec.Driver, Physical: spec.Physical(), Master: names[spec.MasterIndex],
			BusPath: spec.BusPath, PCIID: spec.PCIID,
			Down: spec.Flags&nethelpers.LinkFlags(nethelpers.LinkUp) == 0,
		}
		if !isZero(spec.PermanentAddr) {
			link.MAC = spec.PermanentAddr.String()
		} else if !isZero(spec.HardwareAddr) {
			link.MAC = spec.HardwareAddr.String()
		}
		// ethtool reports an unknown speed as -1, which may arrive as an unsigned number.
		if spec.SpeedMegabits > 0 && spec.SpeedMegabits < math.MaxInt32 {
			link.Speed = spec.SpeedMegabits
		}
		links = append(links, link)
	}
	return links, nil
}
