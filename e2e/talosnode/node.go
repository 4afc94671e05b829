// Package talosnode emulates the API of a Talos node on port 50000. It is a real gRPC server with
// real TLS. It answers each call as the given version of Talos does, in maintenance mode, during
// the installation and as a member of a running cluster.
package talosnode

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/internal/clock"
)

// Node is an emulated node, from one boot until the power ends. If the node resets itself, one Node
// sees several boots.
type Node struct {
	cfg  Config
	log  *slog.Logger
	bare *bareConfig // set by StartConfigured
	// network is the last result of Config.Connect.
	network Network

	life context.Context //nolint:containedctx // ends with Stop, because a node outlives the call that started it
	// power is the context that was passed to Start. It outlasts a reset.
	power context.Context //nolint:containedctx // as above
	end   context.CancelFunc
	// forget detaches the node from its context.
	forget func() bool
	work   sync.WaitGroup

	mu      sync.Mutex
	addr    net.Addr
	running *system // the system that listens, or nil
}

// Start runs the node until ctx is done or Stop is called. Without a machine config on the disk it
// starts in maintenance mode. With one, it starts configured (siderolabs/talos#6696), or halts if
// the kernel argument talos.halt_if_installed=1 is set. Start returns when the port is open, or
// when that will take longer, because a worker waits for a control plane to sign its certificate.
// It returns an error if it cannot bind the address or the config is invalid.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	return start(ctx, cfg, nil)
}

// StartConfigured runs a node with an unknown machine config. Its certificates come from an
// authority of its own, and it requires a client certificate of this authority, so only clients
// with [Node.ClientTLS] get an answer. It is running and ready at once.
func StartConfigured(ctx context.Context, cfg Config) (*Node, error) {
	bare, err := newBareConfig()
	if err != nil {
		return nil, fmt.Errorf("making certificates for an emulated Talos node: %w", err)
	}
	return start(ctx, cfg, bare)
}

// Addr returns the address of the node while it listens.
func (n *Node) Addr() net.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.addr
}

// ClientTLS returns the TLS settings of an administrator for a node of StartConfigured. It is nil
// for other nodes, whose clients use a talosconfig.
func (n *Node) ClientTLS() *tls.Config {
	if n.bare == nil {
		return nil
	}
	return n.bare.client.Clone()
}

// Stop closes the port and cuts every connection at once, as a power cut or a reset does. It may be
// called more than once.
func (n *Node) Stop() {
	n.forget()
	n.end()
	n.work.Wait()
}

func start(ctx context.Context, cfg Config, bare *bareConfig) (*Node, error) {
	if cfg.FromDisk && cfg.Version == "" {
		cfg.Version = cfg.selectedSlot().Version
	}
	if cfg.Clusters == nil {
		cfg.Clusters = &Clusters{}
	}
	if cfg.Firewall == nil {
		cfg.Firewall = &Firewall{}
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.Address = listenAddress(cfg.Address)
	if _, err := behaviourOf(cfg.Version); err != nil {
		return nil, fmt.Errorf("starting an emulated Talos node: %w", err)
	}
	addr, err := net.ResolveTCPAddr("tcp", cfg.Address)
	if err != nil {
		return nil, fmt.Errorf("starting an emulated Talos node: address %q: %w", cfg.Address, err)
	}
	n := &Node{cfg: cfg, log: cfg.Log, bare: bare, addr: addr, power: ctx}
	// A machine runs until somebody stops it, not only as long as the call that started it.
	n.life, n.end = context.WithCancel(context.WithoutCancel(ctx))
	up := make(chan error, 1)
	n.work.Go(func() { n.live(up) })
	n.forget = context.AfterFunc(ctx, n.end)
	if err := <-up; err != nil {
		n.Stop()
		return nil, err
	}
	return n, nil
}

// live runs one boot after another until Stop. It sends the result of the first boot to up.
func (n *Node) live(up chan<- error) {
	tell := func(err error) {
		if up != nil {
			up <- err
			up = nil
		}
	}
	for {
		if reboots, err := n.wipe(); reboots {
			tell(err)
			if err != nil || !n.rebootWiped() {
				return
			}
			continue
		}
		if n.panics() {
			tell(nil)
			return
		}
		if n.bootsBrokenVersion() {
			tell(nil)
			if !n.revertFailedBoot() || !n.leave(ending{kind: endsInReset}) {
				return
			}
			continue
		}
		sys, err := n.boot()
		if err != nil || sys == nil {
			if err != nil && up == nil {
				n.log.Error("emulated Talos node does not come up", "address", n.cfg.Address, "error", err)
			}
			tell(err)
			return
		}
		how, err := n.run(sys, tell)
		tell(err)
		if err != nil && n.life.Err() == nil {
			n.log.Error("emulated Talos node does not come up", "address", n.cfg.Address, "error", err)
		}
		if err != nil || n.life.Err() != nil || !n.leave(how) {
			return
		}
	}
}

// run is one boot. It serves until the power ends or the system ends by itself.
func (n *Node) run(sys *system, tell func(error)) (ending, error) {
	if from := sys.source(); from != "" {
		tell(nil)
		defer sys.stop()
		return n.fetch(sys, from)
	}
	if err := sys.obtainCertificate(func() { tell(nil) }); err != nil {
		return ending{}, err
	}
	if err := sys.listen(); err != nil {
		return ending{}, err
	}
	n.mu.Lock()
	n.addr, n.running = sys.wires.Addr(), sys
	n.mu.Unlock()
	if address := n.addr.String(); n.cfg.Address != address { // only the first boot changes it
		n.cfg.Address = address // keep the port that was chosen
	}
	tell(nil)
	n.log.Debug("emulated Talos node listens", "address", n.cfg.Address, "version", sys.version, "state", sys.mode.String())
	how := sys.serve()
	n.mu.Lock()
	n.running = nil
	n.mu.Unlock()
	return how, nil
}

// rebootWiped is called instead of leave after a boot that wiped the disk. A node that resets
// itself and has an empty disk would boot with the same arguments forever, so it stays silent
// instead.
func (n *Node) rebootWiped() bool {
	if n.cfg.Reboot == nil && !n.cfg.Disk.State().Installed() {
		return false
	}
	return n.leave(ending{kind: endsInReset})
}

// leave does what happens between two boots, and reports whether this Node boots again.
func (n *Node) leave(how ending) bool {
	switch how.kind {
	case endsForgetting:
		return false
	case endsInstalling:
		n.cfg.Cmdline = how.system.args.String()
		// Talos applies the network of a config at once, before it pulls the installer.
		reachable, err := n.connect(how.system, how.config)
		if err != nil {
			n.log.Error("emulated Talos node cannot apply its config", "address", n.cfg.Address, "error", err)
			return false
		}
		install := n.installServing
		if !reachable || !how.system.act.apid || n.cfg.Disk.State().Installed() {
			install = func(how ending) (bool, bool) { return n.install(how, func(runtime.UnattendedInstallPhase, error) {}) }
		}
		again, reset := install(how)
		if !again {
			return false
		}
		if !reset { // it continues without a reset
			return clock.Sleep(n.life, n.cfg.BootTime) == nil
		}
		how.kexec = how.system.allowsKexec(how.config)
	case endsInPowerOff:
		if n.cfg.PowerOff != nil {
			go n.cfg.PowerOff() // PowerOff calls Stop, which waits for this goroutine
		}
		return false
	case endsWithPower, endsInReset:
	}
	n.cfg.PreviousEntry = false
	if n.meetsUpgradeFault() {
		return false
	}
	if how.kexec && n.cfg.Kexec != nil && n.cfg.Disk.State().Installed() {
		go n.cfg.Kexec()
		return false
	}
	if n.cfg.Reboot != nil {
		go n.cfg.Reboot()
		return false
	}
	n.cfg.FromDisk = n.cfg.Disk.State().Installed()
	return clock.Sleep(n.life, n.cfg.BootTime) == nil
}

func listenAddress(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(address, strconv.Itoa(constants.ApidPort))
}

func (n *Node) bootsBrokenVersion() bool {
	disk := n.cfg.selectedSlot()
	return n.cfg.FromDisk && disk.Installed() && disk.Version == n.cfg.Faults.BrokenVersion
}
