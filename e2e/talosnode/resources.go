package talosnode

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/meta"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/cosi-project/runtime/pkg/state/impl/inmem"
	"github.com/cosi-project/runtime/pkg/state/registry"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block/blockhelpers"
	"github.com/siderolabs/talos/pkg/machinery/extensions"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	clusterres "github.com/siderolabs/talos/pkg/machinery/resources/cluster"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"github.com/siderolabs/talos/pkg/machinery/resources/storage"
	"github.com/siderolabs/talos/pkg/machinery/resources/v1alpha1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// sensitiveTypes are resources that exist on a node, but that a reader may not read.
var sensitiveTypes = map[resource.Type]bool{
	"LinkSpecs.net.talos.dev":                 true,
	"MachineConfigs.config.talos.dev":         true,
	"OSRootSecrets.secrets.talos.dev":         true,
	"EtcdRootSecrets.secrets.talos.dev":       true,
	"KubernetesRootSecrets.secrets.talos.dev": true,
	"KubernetesSecrets.secrets.talos.dev":     true,
	network.OperatorSpecType:                  true,
	k8s.KubeletSpecType:                       true,
	k8s.APIServerConfigType:                   true,
}

// fill creates the node's COSI resources.
func (s *system) fill() error {
	// The history is short, because little changes here and thousands of nodes share one process.
	s.resources = state.WrapCore(inmem.NewStateWithOptions(inmem.WithHistoryMaxCapacity(256), inmem.WithHistoryInitialCapacity(4), inmem.WithHistoryGap(1)))
	if err := registerTypes(s.life, s.resources, s.act); err != nil {
		return err
	}
	all := s.hardwareResources()
	links, err := linksOf(s.node.cfg.Links)
	if err != nil {
		return err
	}
	all = append(all, links...)
	all = append(all, s.systemResources()...)
	all = append(all, s.identityResources()...)
	for _, r := range all {
		if err := s.resources.Create(s.life, r); err != nil {
			return fmt.Errorf("creating %s: %w", r.Metadata(), err)
		}
	}
	s.publishNetwork(Network{}, s.node.network)
	if s.config != nil {
		s.publishConfig(config.ActiveID, s.config)
		s.secrets = s.publishSecrets(s.config)
		s.publishObjects(s.config)
	}
	if s.installs {
		s.publishStored(s.config)
	}
	s.mountVolumes(s.config)
	s.refreshMeta()
	s.refresh()
	return nil
}

// definedTypes returns the emulated resource types that this version has.
func definedTypes(act behaviour) []meta.ResourceWithRD {
	types := []meta.ResourceWithRD{
		&runtime.MachineStatus{}, &runtime.ExtensionStatus{}, &hardware.SystemInformation{},
		&network.LinkStatus{}, &network.AddressStatus{}, &network.RouteStatus{}, &network.HostnameStatus{}, &network.TimeServerStatus{}, &block.Disk{}, &block.SystemDisk{}, &block.VolumeStatus{},
		&config.MachineType{}, &config.MachineConfig{}, &k8s.Nodename{}, &k8s.NodeStatus{},
		&block.DiscoveredVolume{}, &etcd.Spec{}, &clusterres.Member{}, &clusterres.Identity{}, &v1alpha1.Service{}, &runtime.SecurityState{}, &runtime.MetaKey{},
		&k8s.KubeletSpec{}, &k8s.StaticPod{}, &k8s.Manifest{}, &k8s.ExtraManifestsConfig{}, &k8s.APIServerConfig{}, &k8s.ControllerManagerConfig{}, &k8s.SchedulerConfig{},
		&k8s.StaticPodStatus{}, &k8s.NodeLabelSpec{}, &k8s.NodeTaintSpec{}, &network.OperatorSpec{}, &block.VolumeConfig{}, &runtime.Diagnostic{},
		&block.Device{}, &block.Symlink{},
	}
	if act.removesHolders {
		types = append(types, &storage.LVMPhysicalVolumeStatus{}, &storage.LVMPhysicalVolumeSpec{}, &storage.MDArrayStatus{})
	}
	if act.etcdController {
		types = append(types, &etcd.MembershipStatus{}, &etcd.BootstrapRequest{})
	}
	if act.versionResource {
		types = append(types, &runtime.Version{})
	}
	if act.unattended {
		types = append(types, &runtime.UnattendedInstallStatus{})
	}
	if act.cmdlineResource {
		types = append(types, &runtime.KernelCmdline{}, &runtime.BootedEntry{})
	}
	return types
}

// registerTypes publishes namespaces and resource definitions. talosctl get uses them to resolve
// its argument.
func registerTypes(ctx context.Context, st state.State, act behaviour) error {
	namespaces := registry.NewNamespaceRegistry(st)
	if err := namespaces.RegisterDefault(ctx); err != nil {
		return err
	}
	for _, ns := range []resource.Namespace{
		runtime.NamespaceName, hardware.NamespaceName, network.NamespaceName,
		config.NamespaceName, k8s.NamespaceName, k8s.ControlPlaneNamespaceName, clusterres.NamespaceName, etcd.NamespaceName,
	} {
		if err := namespaces.Register(ctx, ns, ns); err != nil {
			return err
		}
	}
	for _, t := range append(definedTypes(act), &meta.ResourceDefinition{}, &meta.Namespace{}) {
		definition, err := definitionOf(t.ResourceDefinition())
		if err != nil {
			return err
		}
		if err := st.Create(ctx, definition.DeepCopy(), state.WithCreateOwner(meta.Owner)); err != nil {
			return err
		}
	}
	return nil
}

// definitions holds a *meta.ResourceDefinition for each type. To make them would be the most
// expensive part of an emulated boot.
var definitions sync.Map

func definitionOf(spec meta.ResourceDefinitionSpec) (*meta.ResourceDefinition, error) {
	cached, _ := definitions.Load(spec.Type)
	if definition, ok := cached.(*meta.ResourceDefinition); ok {
		return definition, nil
	}
	definition, err := meta.NewResourceDefinition(spec)
	if err == nil {
		definitions.Store(spec.Type, definition)
	}
	return definition, err
}

// resourceRule decides what callers may do with resources. Callers who are not administrators may
// read what is not sensitive. The error texts are those of Talos.
func (s *system) resourceRule() state.FilteringRule {
	known := map[resource.Type]bool{meta.NamespaceType: true, meta.ResourceDefinitionType: true}
	for _, t := range definedTypes(s.act) {
		known[t.ResourceDefinition().Type] = true
	}
	return func(ctx context.Context, access state.Access) error {
		switch {
		case !access.Verb.Readonly():
			return status.Error(codes.PermissionDenied, "write access is not allowed")
		case sensitiveTypes[access.ResourceType] && !rolesOf(ctx, s.mode).admin:
			return errNotAuthorized
		case !known[access.ResourceType] && !sensitiveTypes[access.ResourceType]:
			return status.Errorf(codes.PermissionDenied, "resource type %q is not supported", access.ResourceType)
		case access.ResourceType == clusterres.MemberType && s.cluster != nil:
			s.serveMembers(ctx, access.Verb)
		case slices.Contains(stackTypes, access.ResourceType):
			s.publishStack(access.ResourceNamespace, access.ResourceType)
		}
		return nil
	}
}

// hardwareResources returns the resources that describe the machine.
func (s *system) hardwareResources() []resource.Resource {
	if s.node.cfg.Container != nil { // controllers/hardware/system.go and controllers/block/devices.go do nothing there
		return nil
	}
	system := hardware.NewSystemInformation(hardware.SystemInformationID)
	*system.TypedSpec() = hardware.SystemInformationSpec{
		Manufacturer: s.node.cfg.Manufacturer,
		ProductName:  s.node.cfg.Product,
		SerialNumber: s.node.cfg.Serial,
		UUID:         s.node.cfg.UUID,
	}
	if minor, _ := minorOf(s.version); minor >= 14 {
		system.TypedSpec().BIOSVersion = s.node.cfg.BIOSVersion
	}
	all := append(make([]resource.Resource, 0, 1+len(s.devices)), system)
	for _, d := range s.blockDevices() {
		all = append(all, d.resource())
	}
	return all
}

// systemResources returns the resources that describe the booted system.
func (s *system) systemResources() []resource.Resource {
	var all []resource.Resource
	if s.act.versionResource {
		version := runtime.NewVersion()
		*version.TypedSpec() = runtime.VersionSpec{Name: "Talos", Version: s.version}
		all = append(all, version)
	}
	all = append(all, s.bootResources()...)
	if s.schematic != "" {
		extension := runtime.NewExtensionStatus(runtime.NamespaceName, "0")
		extension.TypedSpec().Metadata = extensions.Metadata{
			Name: "schematic", Version: s.schematic, Author: "Image Factory",
			Description: "Virtual extension which specifies the schematic ID of the image built with Image Factory.",
		}
		if text := s.node.cfg.SchematicText; text != nil { // image-factory, internal/artifacts/schematic.go
			extension.TypedSpec().Metadata.ExtraInfo = text(s.schematic)
		}
		all = append(all, extension)
		all = append(all, s.extensionResources()...)
	}
	if disk := s.disk(); disk.Device != "" {
		r := block.NewSystemDisk(block.NamespaceName, block.SystemDiskID)
		*r.TypedSpec() = block.SystemDiskSpec{DiskID: Device{Path: disk.Device}.name(), DevPath: disk.Device}
		all = append(all, r)
	}
	return all
}

func linksOf(links []Link) ([]resource.Resource, error) {
	loopback := network.NewLinkStatus(network.NamespaceName, "lo")
	*loopback.TypedSpec() = network.LinkStatusSpec{
		Index: 1, Type: nethelpers.LinkLoopbck, MTU: 65536,
		HardwareAddr: make(nethelpers.HardwareAddr, 6), OperationalState: nethelpers.OperStateUnknown,
	}
	all := []resource.Resource{loopback}
	for i, link := range links {
		mac, err := net.ParseMAC(link.MAC)
		if err != nil {
			return nil, fmt.Errorf("link %s: %w", link.Name, err)
		}
		r := network.NewLinkStatus(network.NamespaceName, link.Name)
		*r.TypedSpec() = network.LinkStatusSpec{
			Index: uint32(i) + 2, Type: nethelpers.LinkEther, Kind: link.Kind, MTU: 1500, LinkState: true,
			HardwareAddr: nethelpers.HardwareAddr(mac), OperationalState: nethelpers.OperStateUp,
		}
		if link.Kind == "" {
			r.TypedSpec().PermanentAddr = nethelpers.HardwareAddr(mac)
		}
		all = append(all, r)
	}
	return all, nil
}

// matchDisks returns the paths of the devices that a selector matches.
func (s *system) matchDisks(expression *cel.Expression) ([]string, error) {
	matched, err := blockhelpers.MatchDisks(context.Background(), s.resources, expression)
	if err != nil {
		return nil, fmt.Errorf("evaluating the disk selector: %w", err)
	}
	paths := make([]string, 0, len(matched))
	for _, disk := range matched {
		paths = append(paths, disk.TypedSpec().DevPath)
	}
	return paths, nil
}
