package talos

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/kernel"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/internal/wording"
)

// Effects are what a node has made of its active config. Values that a version does not report are empty.
type Effects struct {
	// Pods are the static pods, by "namespace/name". Talos has no statuses on a worker, so those follow from their containers.
	Pods map[string]PodEffect
	// Labels and Taints are what Talos tries to write to the Node object. A taint has the form "value:effect".
	Labels, Taints map[string]string
	// Advertised are the addresses that its etcd member should have.
	Advertised []netip.Addr
	// Crashes counts how often each service has crashed since it was last healthy.
	Crashes map[string]int
	// Unset are the sysctls and sysfs keys of the config that do not have their values in the kernel.
	Unset []string
	// Unassigned are the addresses of the config that no link has, such as "eth1/10.0.0.2/24".
	Unassigned []string
	// Addresses are those of the config, and MTUs those of the links in the kernel, by their names.
	Addresses []netip.Addr
	MTUs      map[string]uint32
	// Unmounted has the phase of each volume that is not ready.
	Unmounted map[string]string
	// StaleKubelet says why the kubelet that runs is not that of the config.
	StaleKubelet string
}

// PodEffect is a static pod. Its status does not say of which definition it is: the kubelet polls the
// definitions every 20 seconds, and Talos the statuses every 15 (controllers/k8s/kubelet_static_pod.go).
type PodEffect struct {
	// Definition is a digest. The kubelet replaces the pod whenever it changes.
	Definition [sha256.Size]byte
	// Containers has the IDs of its containers. The start time would not tell a new pod from the old one,
	// because it inherits that of the mirror pod.
	Containers string
	// Ready is also true for a pod that has run to completion.
	Ready    bool
	Restarts int
	// Exit says how a container has failed by itself that does not run now.
	Exit string
	// Reason says why its mirror pod is not ready. Talos does not know it.
	Reason string
}

// Effects reads what the node has made of its active config. It needs the role os:admin.
func (a Admin) Effects(ctx context.Context, host string) (Effects, error) {
	found := Effects{Pods: map[string]PodEffect{}, Labels: map[string]string{}, Taints: map[string]string{}, Crashes: map[string]int{}, Unmounted: map[string]string{}}
	err := a.call(ctx, host, func(ctx context.Context, c *session) error {
		for _, read := range []func(context.Context, *session) error{
			found.readPods, found.readNode, found.readEtcd, found.readCrashes, found.readKernelParams, found.readAddresses, found.readVolumes,
			found.readKubeletStart, found.readNodeIP, found.readMTUs,
		} {
			if err := read(ctx, c); err != nil {
				return callError(ctx, "reading the effects of the machine config", host, err)
			}
		}
		return nil
	})
	return found, err
}

func (e *Effects) readPods(ctx context.Context, c *session) error {
	var r Running
	if err := r.readRole(ctx, c); err != nil {
		return err
	}
	defined, err := listStaticPods(ctx, c)
	if err != nil || len(defined) == 0 {
		return err
	}
	statuses, err := safe.StateListAll[*k8s.StaticPodStatus](ctx, c.State())
	if err != nil {
		return unlessAbsent("the static pod statuses", err)
	}
	containers, err := listContainers(ctx, c)
	if err != nil && r.Role != "controlplane" { // that still has the statuses
		return unlessAbsent("the containers", err)
	}
	for _, p := range defined {
		var pod PodEffect
		if s, found := statuses.Find(func(s *k8s.StaticPodStatus) bool { return strings.EqualFold(s.Metadata().ID(), p.id) }); found {
			pod = podOf(s)
		} else if r.Role != "controlplane" {
			pod = podOfContainers(p.id, p.podDefinition, containers)
		}
		exit := p.readExit(ctx, c, containers)
		switch {
		case p.needsAPIServer() && apiOutage.MatchString(wording.FindLastError(exit.log)):
			pod.Ready, pod.Exit = false, "" // an API server may be Ready a minute before it serves
		case wording.FindLastFatal(exit.log) != "":
			crash := p.describeCrash(ctx, c, containers, exit)
			crash.Exit = cmp.Or(pod.Exit, crash.Exit) // only the status has an exit code
			pod = crash
		case podOfContainers(p.id, p.podDefinition, containers).Ready:
			pod.Exit = "" // it runs again, and its status is up to 15 seconds old
		}
		pod.Definition = p.digest
		e.Pods[p.name] = pod
	}
	return nil
}

// podOf leaves out the messages of the kubelet, which may quote the config (I9).
func podOf(s *k8s.StaticPodStatus) PodEffect {
	type state struct {
		Running    *struct{}
		Terminated *containerEnd
	}
	var status struct {
		Phase             string
		ContainerStatuses []struct {
			ContainerID      string
			RestartCount     int
			State, LastState state
		}
	}
	if text, err := json.Marshal(s.TypedSpec().PodStatus); err != nil || json.Unmarshal(text, &status) != nil {
		return PodEffect{}
	}
	pod := PodEffect{Ready: podReady(s) || status.Phase == "Succeeded"}
	for _, c := range status.ContainerStatuses {
		pod.Containers, pod.Restarts = pod.Containers+c.ContainerID, max(pod.Restarts, c.RestartCount)
		if end := cmp.Or(c.State.Terminated, c.LastState.Terminated); c.State.Running == nil && end != nil && end.crashed() {
			pod.Exit = fmt.Sprintf("exit code %d", end.ExitCode)
		}
	}
	return pod
}

// containerEnd is how a container has terminated.
type containerEnd struct {
	ExitCode int
	Reason   string
}

// crashed is false for the codes of a container that the kubelet has stopped. On a busy node, a sound pod may fail its startup
// probe several times. A Go program that is PID 1, such as the controller manager, answers SIGTERM with 2.
func (e containerEnd) crashed() bool {
	const goSignal, sigkill, sigterm = 2, 137, 143
	return e.Reason == "OOMKilled" || !slices.Contains([]int{0, goSignal, sigkill, sigterm}, e.ExitCode)
}

func (e *Effects) readNode(ctx context.Context, c *session) error {
	labels, err := safe.StateListAll[*k8s.NodeLabelSpec](ctx, c.State())
	if err != nil {
		return unlessAbsent("the labels", err)
	}
	for l := range labels.All() {
		e.Labels[l.TypedSpec().Key] = l.TypedSpec().Value
	}
	taints, err := safe.StateListAll[*k8s.NodeTaintSpec](ctx, c.State())
	if err != nil {
		return unlessAbsent("the taints", err)
	}
	for t := range taints.All() {
		e.Taints[t.TypedSpec().Key] = t.TypedSpec().Value + ":" + t.TypedSpec().Effect
	}
	return nil
}

func (e *Effects) readEtcd(ctx context.Context, c *session) error {
	spec, err := safe.StateGetByID[*etcd.Spec](ctx, c.State(), etcd.SpecID)
	if err != nil {
		return unlessAbsent("the etcd spec", err)
	}
	e.Advertised = spec.TypedSpec().AdvertisedAddresses
	return nil
}

func (e *Effects) readCrashes(ctx context.Context, c *session) error {
	answer, err := c.ServiceList(ctx)
	if err != nil {
		return unlessAbsent("the services", err)
	}
	for _, node := range answer.GetMessages() {
		for _, s := range node.GetServices() {
			e.Crashes[s.GetId()] = len(crashesOf(s))
		}
	}
	return nil
}

// readKernelParams relies on Talos writing a status only for a value that the kernel has taken
// (controllers/runtime/kernel_param_spec.go).
func (e *Effects) readKernelParams(ctx context.Context, c *session) error {
	specs, err := safe.StateListAll[*runtime.KernelParamSpec](ctx, c.State())
	if err != nil {
		return unlessAbsent("the kernel parameters", err)
	}
	statuses, err := safe.StateListAll[*runtime.KernelParamStatus](ctx, c.State())
	if err != nil {
		return unlessAbsent("the kernel parameter statuses", err)
	}
	current := map[string]string{}
	for s := range statuses.All() {
		current[s.Metadata().ID()] = s.TypedSpec().Current
	}
	for s := range specs.All() {
		key, spec := s.Metadata().ID(), s.TypedSpec()
		value, isSet := current[key]

		if !spec.IgnoreErrors && (!isSet || value != spec.Value || isOverwritten(ctx, c, key, value)) {
			e.Unset = append(e.Unset, key)
		}
	}
	return nil
}

// isOverwritten asks the kernel for a switch of the network, because a CNI sets some for each pod. It may round other values.
func isOverwritten(ctx context.Context, c *session, key, value string) bool {
	if !strings.HasPrefix(key, kernel.Sysctl+".net.") || len(value) != 1 {
		return false
	}

	const longest = 64

	text, err := readFile(ctx, c, (&kernel.Param{Key: key}).Path(), longest)
	now := strings.TrimSpace(string(text))

	return err == nil && len(now) == 1 && now != value
}

// isHostLink is false for the links of pods, which come and go.
func isHostLink(link *network.LinkStatusSpec) bool {
	return link.Physical() || link.Kind == network.LinkKindBond || link.Kind == network.LinkKindVLAN
}

func (e *Effects) readMTUs(ctx context.Context, c *session) error {
	links, err := safe.StateListAll[*network.LinkStatus](ctx, c.State())
	if err != nil {
		return unlessAbsent("the links", err)
	}

	e.MTUs = map[string]uint32{}

	for link := range links.All() {
		if spec := link.TypedSpec(); isHostLink(spec) {
			e.MTUs[link.Metadata().ID()] = spec.MTU
		}
	}

	return nil
}

// readAddresses finds an address on a link that does not exist, which Talos skips without an error
// (controllers/network/address_spec.go).
func (e *Effects) readAddresses(ctx context.Context, c *session) error {
	specs, err := safe.StateListAll[*network.AddressSpec](ctx, c.State())
	if err != nil {
		return unlessAbsent("the address specs", err)
	}
	statuses, err := safe.StateListAll[*network.AddressStatus](ctx, c.State())
	if err != nil {
		return unlessAbsent("the addresses", err)
	}
	for spec := range specs.All() {
		_, assigned := statuses.Find(func(s *network.AddressStatus) bool {
			return s.TypedSpec().Address.Addr() == spec.TypedSpec().Address.Addr()
		})
		switch {
		case spec.TypedSpec().ConfigLayer != network.ConfigMachineConfiguration:
		case assigned:
			e.Addresses = append(e.Addresses, spec.TypedSpec().Address.Addr())
		default:
			e.Unassigned = append(e.Unassigned, spec.Metadata().ID())
		}
	}
	return nil
}

// readVolumes skips a volume that is missing, because Talos allows that for those that it does not create.
func (e *Effects) readVolumes(ctx context.Context, c *session) error {
	volumes, err := safe.StateListAll[*block.VolumeStatus](ctx, c.State())
	if err != nil {
		return unlessAbsent("the volumes", err)
	}
	for v := range volumes.All() {
		if phase := v.TypedSpec().Phase; !slices.Contains([]block.VolumePhase{block.VolumePhaseReady, block.VolumePhaseMissing, block.VolumePhaseClosed}, phase) {
			e.Unmounted[v.Metadata().ID()] = phase.String()
		}
	}
	return nil
}

// Advertises reports whether the peer URLs of the member have exactly these addresses.
func (m Member) Advertises(addresses []netip.Addr) bool {
	hosts := m.Addresses()
	return len(hosts) == len(addresses) && !slices.ContainsFunc(addresses, func(a netip.Addr) bool { return !slices.Contains(hosts, a.String()) })
}
