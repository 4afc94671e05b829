package talosnode

import (
	"cmp"
	"crypto/sha256"
	"math/big"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/validation"
	clusterres "github.com/siderolabs/talos/pkg/machinery/resources/cluster"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// This file has what differs in Talos' container mode. Paths are those of siderolabs/talos v1.13.9,
// below internal/app/machined/pkg.

// Container makes a node run in container mode. Its Disk stands for the container's volumes: it has a
// version and a machine config, and no Device.
type Container struct {
	// Hostname is the name that the runtime gives it (runtime/v1alpha1/platform/container).
	Hostname string
	// NodeID replaces the ID that the node would make itself.
	NodeID string
	// NoIdentity leaves the ID out, as before STATE is mounted (controllers/cluster/node_identity.go).
	NoIdentity bool
}

// containerMode is the platform mode of a container (runtime/mode.go).
type containerMode struct{}

func (containerMode) String() string        { return "container" }
func (containerMode) RequiresInstall() bool { return false }
func (containerMode) InContainer() bool     { return true }

func (s *system) platformMode() validation.RuntimeMode {
	if s.node.cfg.Container != nil {
		return containerMode{}
	}
	return metal{installed: s.disk().Installed()}
}

// platform is what Version reports. Both platforms have the name of their mode.
func (s *system) platform() *machine.PlatformInfo {
	mode := s.platformMode().String()
	return &machine.PlatformInfo{Name: mode, Mode: mode}
}

// refuseInContainer adds the calls for which the mode lacks the capability (runtime/mode.go). Reset and
// every mode of ApplyConfiguration are not among them.
func (s *system) refuseInContainer(a access) access {
	if s.node.cfg.Container != nil {
		refusal := status.Error(codes.FailedPrecondition, "method is not supported in container mode")
		a.refuse("/machine.MachineService/", "Reboot Shutdown Upgrade Rollback MetaWrite MetaDelete", refusal)
		a.refuse("/machine.LifecycleService/", "Install Upgrade", refusal)
	}
	return a
}

// identityResources returns the node ID. Talos keeps it in STATE on every platform, as 32 bytes in
// base 62 (adapters/cluster/identity.go), so each installation has its own.
func (s *system) identityResources() []resource.Resource {
	container := cmp.Or(s.node.cfg.Container, &Container{})
	if s.config == nil || container.NoIdentity {
		return nil
	}
	sum := sha256.Sum256([]byte(s.disk().Volume))
	r := clusterres.NewIdentity(clusterres.NamespaceName, clusterres.LocalIdentity)
	r.TypedSpec().NodeID = cmp.Or(container.NodeID, new(big.Int).SetBytes(sum[:]).Text(62))
	return []resource.Resource{r}
}

// resetContainer only stops the node. It wipes nothing, stays in etcd, and does not reboot, whatever the
// request says (Reset in runtime/v1alpha1/v1alpha1_sequencer.go).
func (s *system) resetContainer(actor string) *machine.ResetResponse {
	s.sequence("reset", actor, ending{kind: endsInPowerOff})
	return &machine.ResetResponse{Messages: []*machine.Reset{{ActorId: actor}}}
}
