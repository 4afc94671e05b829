package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// Open connections survive a new firewall and a new MTU, so a mistake in either would only show at the next cold start. These
// probes open new ones: from other nodes, and from this host to the ports that the workloads use.

// The samples of a large cluster.
const (
	mostControlPlanePeers = 3
	mostWorkerPeers       = 1
	mostAddresses         = 4
	mostPortsOfKind       = 8
)

// peer is another node that is Ready.
type peer struct {
	name                       string
	isControlPlane, hasChanged bool
}

// peerPath is a connection from a peer to the node of a turn. A firewall may close one that the cluster does not need.
type peerPath struct {
	workloads.ProbePath

	isNeeded bool
}

// probeFromPeers has no result for a peer that cannot run its pod, which is not this node's fault.
func (n *node) probeFromPeers(ctx context.Context, host string) []probeResult {
	p := n.probes

	image, err := n.findLookupImage(ctx, host)
	if err != nil || p.image == "" {
		return nil
	}

	effects, _ := n.r.effects(ctx, host) // without them, only host is probed
	etcdHost := host

	if len(effects.Advertised) > 0 {
		etcdHost = effects.Advertised[0].String()
	}

	var others []string

	for _, address := range effects.Addresses {
		if address.String() != host && len(others) < mostAddresses {
			others = append(others, address.String())
		}
	}

	peers := n.choosePeers(ctx)
	results := make([][]probeResult, len(peers))

	var probing sync.WaitGroup

	for i, from := range peers {
		paths := n.listPeerPaths(from, host, etcdHost, others)
		paths = slices.DeleteFunc(paths, func(path peerPath) bool { return !p.isWanted(path.Name) })

		pod := workloads.ProbePod{Node: from.name, Image: p.image, LookupImage: image, Timeout: p.timeout, HostNetwork: true}
		probing.Go(func() { results[i] = n.r.runPeerPod(ctx, host, pod, paths) })
	}

	probing.Wait()

	return slices.Concat(results...)
}

// choosePeers prefers those that have the change already, because two nodes agree on the smaller of their MTUs.
func (n *node) choosePeers(ctx context.Context) []peer {
	all := n.listPeers(ctx)

	if !n.probes.isBaseline {
		return slices.DeleteFunc(all, func(other peer) bool { return !n.probes.hasPassedAny(probePeer + other.name + " ") })
	}

	var chosen []peer

	room := map[bool]int{true: mostControlPlanePeers, false: mostWorkerPeers}

	for _, hasChanged := range []bool{true, false} {
		for _, other := range all {
			if other.hasChanged == hasChanged && room[other.isControlPlane] > 0 {
				room[other.isControlPlane]--
				chosen = append(chosen, other)
			}
		}
	}

	return chosen
}

func (n *node) listPeers(ctx context.Context) (peers []peer) {
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()

	objects, _ := n.r.o.Kubernetes.Nodes(ctx) // the gate reports an API that does not respond
	records := n.r.records()

	for _, object := range objects {
		if !object.Ready || object.Name == n.probes.object {
			continue
		}

		_, isControlPlane := object.Labels[constants.LabelNodeRoleControlPlane]
		hasChanged := slices.ContainsFunc(records, func(r Record) bool { return r.State == lifecycle.Upgraded && slices.Contains(object.Addresses, r.Host) })

		peers = append(peers, peer{name: object.Name, isControlPlane: isControlPlane, hasChanged: hasChanged})
	}

	return peers
}

// listPeerPaths has the kubelet's port for the further addresses of a node, because that listens on all of them.
func (n *node) listPeerPaths(from peer, host, etcdHost string, others []string) (paths []peerPath) {
	add := func(where, host string, port int, isNeeded bool) {
		paths = append(paths, peerPath{workloads.ProbePath{Name: probePeer + from.name + " " + where, Host: host, Port: port}, isNeeded})
	}

	add("at its kubelet", host, constants.KubeletPort, from.isControlPlane)

	switch {
	case n.record.Role != ControlPlane:
	case from.isControlPlane:
		add("at its etcd", etcdHost, constants.EtcdPeerPort, true)
	default:
		add("at trustd", host, constants.TrustdPort, true)
	}

	for _, address := range others {
		add("at "+address, address, constants.KubeletPort, false)
	}

	return paths
}

func (r *Runner) runPeerPod(ctx context.Context, host string, pod workloads.ProbePod, paths []peerPath) (results []probeResult) {
	for _, path := range paths {
		pod.Paths = append(pod.Paths, path.ProbePath)
	}

	if len(paths) == 0 {
		return nil
	}

	err := r.runProbePod(ctx, host, pod)

	failures, hasRun := errors.AsType[workloads.ProbePathErrors](err)
	if err != nil && !hasRun {
		return nil
	}

	for _, path := range paths {
		if failure := failures[path.Name]; path.isNeeded || !errors.Is(failure, workloads.ErrClosed) {
			results = append(results, probeResult{path.Name, failure})
		}
	}

	return results
}

var errPortClosed = errors.New("this host cannot connect: open the port with a NetworkRuleConfig, or close it on purpose with one that names it")

// probePorts lists the ports again each time, so that a workload which has gone meanwhile is not missed.
func (n *node) probePorts(ctx context.Context, host string) []probeResult {
	const timeout = 4 * time.Second // TCP repeats a lost SYN after one second, and after three

	api := n.r.o.Kubernetes.Workloads()
	if api == nil || n.probes.object == "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call+timeout)
	defer cancel()

	ports, err := api.ListPorts(ctx, n.probes.object)
	if err != nil {
		return nil
	}

	ports = n.probes.choosePorts(ports)
	results := make([]probeResult, len(ports))

	var probing sync.WaitGroup

	for i, port := range ports {
		probing.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()

			results[i].name = namePort(port)
			if api.ConnectToPort(ctx, host, port.Number) != nil {
				results[i].err = errPortClosed
			}
		})
	}

	probing.Wait()

	return results
}

// choosePorts leaves out those that the new firewall keeps for some subnets, to which this host may not belong.
func (p *probes) choosePorts(ports []workloads.Port) (chosen []workloads.Port) {
	taken := map[bool]int{}

	for _, port := range ports {
		isRestricted := p.restrictsPort != nil && p.restrictsPort(port.Number)

		if p.isWanted(namePort(port)) && !isRestricted && taken[port.IsNodePort] < mostPortsOfKind {
			taken[port.IsNodePort]++
			chosen = append(chosen, port)
		}
	}

	return chosen
}

func namePort(port workloads.Port) string {
	return fmt.Sprintf("%s%d for %s", probePort, port.Number, port.Owner)
}

// isWanted is true for every probe before the change, and afterwards for those that have passed.
func (p *probes) isWanted(name string) bool { return p.isBaseline || p.hasPassed(name) }

func (p *probes) hasPassedAny(prefix string) bool {
	return slices.ContainsFunc(p.passed, func(name string) bool { return strings.HasPrefix(name, prefix) })
}
