// Package fleet is an emulated fleet. Its BMCs serve real Redfish over HTTPS, its firmware sends
// real DHCP, TFTP and HTTP requests, and its Talos API is real gRPC. Everything runs on loopback
// addresses of one process. The package also writes the matching inventory and configuration.
//
// A seed decides which machines have faults (Config.Faults). An Oracle asks the machines themselves
// for their state, and knows how each had to end. Tests of a controller read its states and compare
// them with the oracle:
//
//	f, err := fleet.Start(ctx, fleet.Config{Dir: dir, Nodes: 300, Seed: 7, Faults: rates})
//	// run the controller, kill it, read its states; at any moment:
//	violations := f.Oracle().Safety(seen, nil)
//	// at the end of its run:
//	violations = f.Oracle().Check(seen, nil)
//
// A /16 of loopback is enough for 10,000 machines. A machine that is off needs about 20 KB of
// memory, and one with a running Talos about 70 KB more.
package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/firmware"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/inventory/schematic"
)

// VanillaSchematic is the Image Factory's ID of the schematic without customisation.
const VanillaSchematic = schematic.Vanilla

// The fleet's ports. All are above 1024, so the fleet needs no root. Fleets in different networks
// do not conflict, because every socket is bound to its own address. The only exception
// (Config.SharedBMCs) has its own port.
const (
	dhcpPort  = 6767
	relayPort = 6768
	tftpPort  = 6969
	httpPort  = 8069
	truthPort = 8070
	bmcPort   = 8443
)

// Addresses in the fleet's /16, as offsets from its first address.
const (
	relayOffset      = 1     // the relay agent, which is also the gateway
	controllerOffset = 2     // the boot services
	factoryOffset    = 3     // the local Image Factory
	truthOffset      = 4     // the oracle
	kubernetesOffset = 16    // one address per cluster for its Kubernetes API
	nodeOffset       = 256   // static addresses of nodes, up to 10,000
	leaseOffset      = 16384 // the DHCP pool
	leaseEnd         = 32767
	bmcOffset        = 32768 // one address per BMC
	secondOffset     = 49152 // with Config.TwoNetworks, the second address of each node
)

// Fleet is a running emulated fleet.
type Fleet struct {
	config     Config
	relay      *firmware.Relay
	factory    *factory
	site       *redfishtest.Site      // nil if each BMC has its own listener
	authority  *redfishtest.Authority // of the BMCs
	teller     *teller
	machines   []*Machine
	clusters   talosnode.Clusters
	kubernetes []*kubernetes
	stop       context.CancelFunc

	tftpPort, bmcPort uint16
}

// Clusters returns the true state of the clusters of installed nodes.
func (f *Fleet) Clusters() []talosnode.ClusterReport { return f.clusters.Report() }

// StoreData replaces what the etcd of a cluster holds for its users. Clusters shows it.
func (f *Fleet) StoreData(cluster, data string) { f.clusters.StoreData(cluster, data) }

// SetMember sets the fault of a member of a cluster's etcd, and reports whether there is such a member.
func (f *Fleet) SetMember(cluster, hostname string, fault talosnode.MemberFault) bool {
	return f.clusters.SetMember(cluster, hostname, fault)
}

// SetEtcdSize sets the size of the database on every member of a cluster's etcd. One above its quota raises NOSPACE.
func (f *Fleet) SetEtcdSize(cluster string, size, inUse int64) {
	f.clusters.SetEtcdSize(cluster, size, inUse)
}

// RaiseAlarm makes a member of a cluster's etcd raise an alarm, and reports whether there is such a member.
func (f *Fleet) RaiseAlarm(cluster, hostname string, kind machine.EtcdMemberAlarm_AlarmType) bool {
	return f.clusters.RaiseAlarm(cluster, hostname, kind)
}

// Outages returns how often etcd of a cluster has lost its quorum.
func (f *Fleet) Outages(cluster string) int { return f.clusters.Outages(cluster) }

// Start starts BMCs, relay and factory, and writes the inventory. All machines are off, except
// those that Installed or Faults switch on. Close ends everything.
func Start(ctx context.Context, config Config) (_ *Fleet, err error) {
	if config, err = config.complete(); err != nil {
		return nil, err
	}
	config.SharedBMCs = config.SharedBMCs || tooManyListeners(config.Nodes)
	if err := os.MkdirAll(config.Dir, 0o750); err != nil {
		return nil, fmt.Errorf("start the fleet: %w", err)
	}
	life, stop := context.WithCancel(ctx)
	f := &Fleet{config: config, stop: stop, tftpPort: tftpPort, bmcPort: bmcPort}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	if config.Rack != nil {
		return f, f.startRack(life)
	}
	if f.factory, err = startFactory(life, f.address(factoryOffset), config); err != nil {
		return nil, err
	}
	f.relay, err = firmware.NewRelay(netip.AddrPortFrom(f.address(relayOffset), relayPort), netip.AddrPortFrom(f.address(controllerOffset), dhcpPort))
	if err != nil {
		return nil, err
	}
	f.makeMachines()
	if err := f.startBMCs(life); err != nil {
		return nil, err
	}
	if err := f.write(); err != nil {
		return nil, err
	}
	if err := f.takeSupplied(); err != nil {
		return nil, err
	}
	if f.teller, err = startTeller(life, f); err != nil {
		return nil, err
	}
	for _, m := range f.machines {
		if err := m.startByItself(life); err != nil {
			return nil, err
		}
	}
	if config.Kubernetes {
		if err := f.startKubernetes(life); err != nil {
			return nil, err
		}
	}
	if config.Installed {
		return f, f.startInstalled(life)
	}
	return f, nil
}

// address returns the address at an offset from the network's first.
func (f *Fleet) address(offset int) netip.Addr {
	base := f.config.Network.Masked().Addr().As4()
	return netip.AddrFrom4([4]byte{base[0], base[1], byte(offset >> 8), byte(offset)})
}

// Machines returns the fleet's machines, sorted by name.
func (f *Fleet) Machines() []*Machine { return f.machines }

// ConfigFile returns the path of this fleet's provision.yaml.
func (f *Fleet) ConfigFile() string { return filepath.Join(f.config.Dir, "provision.yaml") }

// Controller returns the address and port where the boot services must serve HTTP.
func (f *Fleet) Controller() string {
	return netip.AddrPortFrom(f.address(controllerOffset), httpPort).String()
}

// Fetches returns how many boot files were requested from the factory.
func (f *Fleet) Fetches() int { return f.factory.fetches() }

// Close switches every machine off and ends everything that the fleet started.
func (f *Fleet) Close() error {
	f.stop()
	var err error
	if f.teller != nil {
		err = f.teller.close()
	}
	var group errgroup.Group
	group.SetLimit(64)
	for _, m := range f.machines {
		group.Go(m.close)
	}
	err = errors.Join(err, group.Wait())
	if f.site != nil {
		f.site.Close()
	}
	for _, k := range f.kubernetes {
		err = errors.Join(err, k.close())
	}
	if f.relay != nil {
		err = errors.Join(err, f.relay.Close())
	}
	if f.factory != nil {
		err = errors.Join(err, f.factory.close())
	}
	return err
}
