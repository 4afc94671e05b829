package taloslab

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/talos-provision/provision/e2e/internal/lab"
)

// NIC is the name of a node's only link.
const NIC = "eth0"

// plugIn connects a new boot to the bridge, and starts its proxy. unplug is never nil. After it the
// node is silent, and does not even close its connections.
func (n *Node) plugIn(first *os.Process, b boot) (unplug func(), err error) {
	space, err := netns.GetFromPid(first.Pid)
	if err != nil {
		return func() {}, err
	}
	cable := &netlink.Veth{
		LinkAttrs: netlink.LinkAttrs{Name: fmt.Sprintf("node%d", n.number), Flags: net.FlagUp, TxQLen: -1},
		PeerName:  NIC, PeerHardwareAddr: n.mac, PeerNamespace: netlink.NsFd(space),
	}
	stopProxy := func() {}
	unplug = sync.OnceFunc(func() {
		_ = netlink.LinkDel(cable) // it may not have been made
		stopProxy()
		_ = space.Close()
	})
	bridge, err := netlink.LinkByName(lab.Bridge)
	if err != nil {
		return unplug, err
	}
	cable.MasterIndex = bridge.Attrs().Index
	if err := netlink.LinkAdd(cable); err != nil {
		return unplug, fmt.Errorf("making its veth: %w", err)
	}
	if err := inside(space, b.bringUp); err != nil {
		return unplug, fmt.Errorf("setting up its network: %w", err)
	}
	if n.lab.PodNetwork {
		if err := inside(space, routePods); err != nil {
			return unplug, fmt.Errorf("setting up its pod network: %w", err)
		}
	}
	if b.hardware != nil {
		p, err := startProxy(n.lab, space, first, b.hardware)
		if err != nil {
			return unplug, fmt.Errorf("starting its proxy: %w", err)
		}
		stopProxy = p.stop
	}
	return unplug, nil
}

// bringUp runs in the node's network namespace.
func (b boot) bringUp() error {
	nic, errNIC := netlink.LinkByName(NIC)
	loopback, errLoopback := netlink.LinkByName("lo")
	if err := errors.Join(errNIC, errLoopback); err != nil {
		return err
	}
	if err := errors.Join(netlink.LinkSetUp(loopback), netlink.LinkSetUp(nic)); err != nil || !b.address.IsValid() {
		return err
	}
	return errors.Join(
		netlink.AddrAdd(nic, &netlink.Addr{IPNet: &net.IPNet{IP: b.address.AsSlice(), Mask: net.CIDRMask(24, 32)}}),
		netlink.RouteAdd(&netlink.Route{LinkIndex: nic.Attrs().Index, Gw: net.ParseIP(router)}))
}

// routePods runs in the node's network namespace. Each node answers ARP requests for its own pods.
func routePods() error {
	nic, err := netlink.LinkByName(NIC)
	if err != nil {
		return err
	}
	pods := &net.IPNet{IP: net.IPv4(10, 244, 0, 0), Mask: net.CIDRMask(16, 32)}
	return errors.Join(
		netlink.RouteAdd(&netlink.Route{LinkIndex: nic.Attrs().Index, Dst: pods, Scope: netlink.SCOPE_LINK}),
		os.WriteFile("/proc/sys/net/ipv4/neigh/"+NIC+"/proxy_delay", []byte("0"), 0o600), // the default delays an answer by up to 0.8 s
		os.WriteFile("/proc/sys/net/ipv4/conf/"+NIC+"/proxy_arp", []byte("1"), 0o600))
}

// inside runs do on a thread in a network namespace. The sockets that it opens stay there.
func inside(space netns.NsHandle, do func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		home, err := netns.Get()
		if err != nil {
			done <- err
			return
		}
		defer func() { _ = home.Close() }()
		if err = netns.Set(space); err == nil {
			err = do()
		}
		if netns.Set(home) == nil { // otherwise the thread ends with the goroutine
			runtime.UnlockOSThread()
		}
		done <- err
	}()
	return <-done
}
