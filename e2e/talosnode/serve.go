package talosnode

import (
	"crypto/tls"
	"fmt"

	cosiapi "github.com/cosi-project/runtime/api/v1alpha1"
	"github.com/cosi-project/runtime/pkg/state"
	cosiserver "github.com/cosi-project/runtime/pkg/state/protobuf/server"
	clusterapi "github.com/siderolabs/talos/pkg/machinery/api/cluster"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/api/storage"
	timeapi "github.com/siderolabs/talos/pkg/machinery/api/time"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// listen opens the port.
func (s *system) listen() error {
	address := s.node.cfg.Address
	port, err := s.node.cfg.Firewall.listen(s.life, address, s.node.openHosts(s.config))
	if err != nil {
		s.stop()
		return fmt.Errorf("listening for the Talos API on %s (is another node running there?): %w", address, err)
	}
	s.port, s.wires = port, port.wires
	s.server = newServer(s.keys.serverTLS(), s.refuseInContainer(accessRules(s.act, s.mode, s.route)))
	s.register()
	return nil
}

// newServer uses small buffers per connection, because a fleet of thousands of nodes runs in one
// process.
func newServer(config *tls.Config, a access) *grpc.Server {
	const buffer = 4 << 10
	return grpc.NewServer(
		grpc.Creds(credentials.NewTLS(config)),
		grpc.WaitForHandlers(true), // a handler of one boot must not see the next boot
		grpc.ReadBufferSize(buffer),
		grpc.WriteBufferSize(buffer),
		grpc.UnaryInterceptor(a.unary),
		grpc.StreamInterceptor(a.stream),
	)
}

// register adds the services that this version has. Each service has its own receiver, because
// MachineService and ImageService both have a method List.
func (s *system) register() {
	machine.RegisterMachineServiceServer(s.server, &machineService{system: s})
	storage.RegisterStorageServiceServer(s.server, &storageService{system: s})
	cosiapi.RegisterStateServer(s.server, cosiserver.NewState(state.Filter(s.resources, s.resourceRule())))
	if s.act.apid || s.mode == configured {
		machine.RegisterDebugServiceServer(s.server, machine.UnimplementedDebugServiceServer{})
		clusterapi.RegisterClusterServiceServer(s.server, &clusterService{system: s})
		timeapi.RegisterTimeServiceServer(s.server, timeService{})
	}
	if s.act.apid {
		machine.RegisterImageServiceServer(s.server, &imageService{system: s})
		machine.RegisterLifecycleServiceServer(s.server, &lifecycleService{system: s})
	}
	if s.act.removesHolders {
		machine.RegisterLVMServiceServer(s.server, &lvmService{system: s})
		machine.RegisterMDServiceServer(s.server, &mdService{system: s})
	}
}
