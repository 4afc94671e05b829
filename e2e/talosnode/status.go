package talosnode

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"github.com/siderolabs/talos/pkg/machinery/resources/v1alpha1"
)

// progress records how far a boot has come.
type progress struct {
	// etcdWaits means that etcd of a control plane accepts a bootstrap. etcd means that this node's
	// member runs, kubelet that the kubelet runs, and booted that the boot sequence has ended.
	etcdWaits, etcd, kubelet, booted bool
	// paused means that a task has stopped the boot sequence before StartAllServices, which adds etcd and trustd.
	paused bool
	// etcdPulls means that the image of etcd has not arrived, and bootstrapAsked that a bootstrap
	// waits for it.
	etcdPulls, bootstrapAsked bool
	// etcdLaunched means that Talos 1.15 has loaded the service.
	etcdLaunched bool
	// kubeletHealthy means that the service has passed its health check, which needs no control plane.
	kubeletHealthy bool
	// pulling is the service that cannot pull its image, or the zero service.
	pulling service
	// etcdRemoved means that the member was removed while it ran, and etcdSick that it runs without its
	// peers. etcdWasHealthy means that it has been healthy since its start.
	etcdRemoved, etcdSick, etcdWasHealthy bool
	// etcdUpload is the snapshot that a bootstrap can recover from.
	etcdUpload string
	// podStatus means that Talos has asked the running kubelet for its static pods.
	podStatus bool
	stage     runtime.MachineStage // of the sequence in progress, if any
}

// refresh updates the resources that depend on the progress and the cluster. It is called after
// every change of either.
func (s *system) refresh() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() != nil {
		return
	}
	hostname := network.NewHostnameStatus(network.NamespaceName, network.HostnameID)
	modify(s, hostname, func(r *network.HostnameStatus) {
		r.TypedSpec().Hostname, r.TypedSpec().Domainname, _ = strings.Cut(s.hostname, ".")
	})
	if s.config != nil {
		s.refreshEtcd()
	}
	services := s.services()
	if s.mode == configured {
		for _, one := range services {
			s.refreshService(one)
		}
	}
	if s.config != nil {
		s.refreshCluster()
	}
	s.refreshStatus(services)
}

// refreshService creates a resource for each running service, and removes those of the others
// (internal/app/machined/pkg/controllers/v1alpha1/service.go).
func (s *system) refreshService(one service) {
	r := v1alpha1.NewService(one.id)
	if one.running() {
		modify(s, r, func(r *v1alpha1.Service) {
			r.TypedSpec().Running, r.TypedSpec().Healthy, r.TypedSpec().Unknown = true, one.healthy(), false
		})
		return
	}
	if err := s.resources.Destroy(s.life, r.Metadata()); !state.IsNotFoundError(err) {
		s.note(err)
	}
}

// refreshStatus sets the machine's stage and readiness, and publishes each change as an event.
func (s *system) refreshStatus(services []service) {
	stage, unmet := s.stage(services)
	if stage == runtime.MachineStageRunning && len(unmet) == 0 {
		s.logReady()
	}
	changed := false
	modify(s, runtime.NewMachineStatus(), func(r *runtime.MachineStatus) {
		next := runtime.MachineStatusSpec{Stage: stage, Status: runtime.MachineStatusStatus{Ready: len(unmet) == 0, UnmetConditions: unmet}}
		changed = fmt.Sprint(next) != fmt.Sprint(*r.TypedSpec())
		*r.TypedSpec() = next
	})
	if changed {
		s.events.publish(statusEvent(stage, unmet), "")
	}
}

// stage returns the machine's stage and the conditions that keep it from being ready. The caller
// holds the lock.
func (s *system) stage(services []service) (runtime.MachineStage, []runtime.UnmetCondition) {
	switch {
	case s.progress.stage != runtime.MachineStageUnknown:
		return s.progress.stage, nil
	case s.mode == maintenance:
		return runtime.MachineStageMaintenance, nil
	case s.config == nil:
		return runtime.MachineStageRunning, nil
	}
	stage := runtime.MachineStageBooting
	if s.progress.booted {
		stage = runtime.MachineStageRunning
	}
	var unmet []runtime.UnmetCondition
	if !s.hasTime() {
		unmet = append(unmet, runtime.UnmetCondition{Name: "time", Reason: "time is not synced"})
	}
	var down []string
	for _, one := range services {
		if !one.running() {
			down = append(down, one.id+" not running")
		} else if !one.healthy() {
			down = append(down, one.id+" not healthy")
		}
	}
	if len(down) > 0 {
		unmet = append(unmet, runtime.UnmetCondition{Name: "services", Reason: strings.Join(down, ", ")})
	}
	if len(s.unreadyPods) > 0 {
		unmet = append(unmet, runtime.UnmetCondition{Name: "staticPods", Reason: strings.Join(s.unreadyPods, ", ")})
	}
	var registered, ready bool
	s.cluster.read(func() { registered, ready = s.self.registered && !s.self.unlisted(), s.self.kubernetesReady() })
	switch {
	case !registered:
		unmet = append(unmet, runtime.UnmetCondition{Name: "nodeReady", Reason: fmt.Sprintf("node %q status is not available yet", s.nodename())})
	case !ready:
		unmet = append(unmet, runtime.UnmetCondition{Name: "nodeReady", Reason: fmt.Sprintf("node %q is not ready", s.nodename())})
	}
	return stage, unmet
}

// nodename returns the node's name in Kubernetes.
func (s *system) nodename() string {
	short, _, _ := strings.Cut(s.hostname, ".")
	return strings.ToLower(short)
}

// refreshCluster sets the resources that depend on the config and the cluster. The caller holds the
// lock.
func (s *system) refreshCluster() {
	s.refreshTimeServers()
	kind := s.config.Machine().Type()
	modify(s, config.NewMachineType(), func(r *config.MachineType) { r.SetMachineType(kind) })
	modify(s, k8s.NewNodename(k8s.NamespaceName, k8s.NodenameID), func(r *k8s.Nodename) { r.TypedSpec().Nodename = s.nodename() })
	if kind.IsControlPlane() {
		var advertised []netip.Addr // Talos: controllers/etcd/spec.go
		s.cluster.read(func() {
			if address, err := netip.ParseAddr(s.self.etcdAddress); err == nil {
				advertised = append(advertised, address)
			}
		})
		modify(s, etcd.NewSpec(etcd.NamespaceName, etcd.SpecID), func(r *etcd.Spec) {
			r.TypedSpec().Image, r.TypedSpec().AdvertisedAddresses = s.etcdImage(), advertised
		})
		s.refreshMembership()
	}
	before := s.wants
	if s.refreshComponents(); s.wants != before {
		s.wakeKubelet()
	}
	var view peerView
	s.cluster.read(func() { view = s.self.view(s.cluster.vipHolder()) })
	s.refreshShared(view.holdsVIP)
	s.refreshPodStatuses(view.pods)
	s.refreshDiagnostics()
	if view.listed {
		modify(s, k8s.NewNodeStatus(k8s.NamespaceName, s.nodename()), func(r *k8s.NodeStatus) {
			r.TypedSpec().Nodename, r.TypedSpec().NodeReady, r.TypedSpec().Unschedulable = s.nodename(), view.ready, view.cordoned
		})
	}
}

// refreshEtcd notes how the node's member is. The static pods are defined from when it is healthy until it
// stops (Talos: controllers/k8s/control_plane_static_pod.go). The caller holds the lock.
func (s *system) refreshEtcd() {
	p := &s.progress
	// Talos 1.15 then stops the service at once, which only shows here as a failing health check (controllers/etcd/config.go).
	lacksConfig := s.act.etcdController && s.config != nil && s.config.EtcdMemberConfig() == nil
	s.cluster.read(func() {
		p.etcdRemoved = p.etcd && s.self.etcd == 0
		p.etcdSick = s.self.etcdRuns && (s.self.connecting || s.self.fault.NotReady || s.self.peerAddress != s.self.etcdAddress || lacksConfig)
		p.etcdWasHealthy = p.etcd && s.self.etcdRuns && (p.etcdWasHealthy || s.self.serves)
	})
}

// keepOnly removes the resources of a kind that have none of these IDs.
func (s *system) keepOnly(kind resource.Resource, ids []resource.ID) {
	listed, err := s.resources.List(s.life, kind.Metadata())
	s.note(err)
	for _, r := range listed.Items {
		if !slices.Contains(ids, r.Metadata().ID()) {
			s.note(s.resources.Destroy(s.life, r.Metadata()))
		}
	}
}

// modify creates or changes one resource.
func modify[R resource.Resource](s *system, empty R, change func(R)) {
	s.note(safe.StateModify(s.life, s.resources, empty, func(r R) error {
		change(r)
		return nil
	}))
}

// note logs an unexpected error. Errors at the end of a boot are expected.
func (s *system) note(err error) {
	if err != nil && s.life.Err() == nil {
		s.node.log.Error("emulated Talos node cannot change a resource", "address", s.node.cfg.Address, "error", err)
	}
}
