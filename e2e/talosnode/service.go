package talosnode

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// service is a system service as ServiceList returns it.
type service struct{ id, state, message string }

const (
	stateRunning   = "Running"
	statePreparing = "Preparing"
	stateWaiting   = "Waiting"
)

func (s service) running() bool { return s.state == stateRunning }

// checkFailed is the message of a service that runs and is not healthy.
const checkFailed = "Health check failed: context deadline exceeded"

func (s service) healthy() bool { return s.running() && s.message != checkFailed }

// services returns the current services. The caller holds s.mu.
func (s *system) services() []service {
	up := func(id string) service { return service{id, stateRunning, "Health check successful"} }
	if s.mode == maintenance {
		return []service{up("apid"), up("containerd"), up("machined"), up("syslogd"), up("udevd")}
	}
	if s.installs {
		return []service{up("apid"), up("auditd"), up("containerd"), up("machined"), up("syslogd"), up("udevd")}
	}
	all := []service{up("apid"), up("auditd"), up("containerd"), up("cri"), up("dashboard")}
	startsControlPlane := s.config != nil && s.config.Machine().Type().IsControlPlane() && !s.progress.paused
	if startsControlPlane && s.listsEtcd() {
		etcd := service{"etcd", statePreparing, "Running pre state"}
		switch {
		case s.progress.pulling.id == "etcd":
			etcd = s.progress.pulling
		case s.progress.etcdRemoved:
			etcd = etcd.orCrashed(removedMember)
		case s.progress.etcd && s.progress.etcdSick:
			etcd = service{"etcd", stateRunning, checkFailed}
		case s.progress.etcd:
			etcd = up("etcd").orCrashed(s.etcdCrash)
		case !s.hasTime():
			etcd = service{"etcd", stateWaiting, "Waiting for time sync"}
		case !s.progress.etcdWaits:
			etcd = service{"etcd", stateWaiting, `Waiting for service "cri" to be "up", time sync, network, etcd spec`}
		}
		all = append(all, etcd)
	}
	kubelet := up("kubelet")
	if s.config != nil && !s.progress.kubelet && !s.progress.kubeletHealthy {
		kubelet = service{"kubelet", stateWaiting, `Waiting for service "cri" to be "up", time sync, network`}
	}
	if s.progress.pulling.id == "kubelet" {
		kubelet = s.progress.pulling
	}
	if s.config != nil {
		kubelet = kubelet.orCrashed(flagError(s.config.K8sKubeletConfig().ExtraArgs()))
	}
	all = append(all, kubelet.orCrashed(s.node.cfg.Faults.KubeletCrash), up("machined"), up("syslogd"))
	if startsControlPlane {
		all = append(all, up("trustd"))
	}
	return append(all, up("udevd"))
}

func (s service) info(since, crashed time.Time) *machine.ServiceInfo {
	stamp, loops := timestamppb.New(since), strings.Contains(s.message, "going to restart")
	if loops {
		stamp = timestamppb.New(cmp.Or(crashed, time.Now()))
	}
	events := []*machine.ServiceEvent{{State: s.state, Msg: s.message, Ts: stamp}}
	if loops { // as after half a minute, with a restart every five seconds
		events = slices.Repeat([]*machine.ServiceEvent{{State: stateRunning, Msg: "Started task " + s.id, Ts: stamp}, events[0]}, 6)
	}
	return &machine.ServiceInfo{
		Id: s.id, State: s.state,
		Events: &machine.ServiceEvents{Events: events},
		Health: &machine.ServiceHealth{Healthy: s.healthy(), Unknown: !s.running(), LastMessage: "", LastChange: stamp},
	}
}
