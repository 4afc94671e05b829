package talosnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	clusterapi "github.com/siderolabs/talos/pkg/machinery/api/cluster"
	"google.golang.org/grpc"
)

type clusterService struct {
	clusterapi.UnimplementedClusterServiceServer
	system *system
}

// healthCheck is one condition of the server-side health check, worded as in Talos.
type healthCheck struct {
	condition string
	// met returns why the condition is not met. The caller holds the cluster's lock.
	met func(c *cluster, nodes []nodeInfo) error
}

// HealthCheck waits for the conditions in order and streams the progress. It ends without an error
// when all are met, and with DeadlineExceeded after the caller's timeout.
func (s *clusterService) HealthCheck(req *clusterapi.HealthCheckRequest, stream grpc.ServerStreamingServer[clusterapi.HealthCheckProgress]) error {
	if err := s.system.needControlPlane("cluster health check"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(stream.Context(), req.GetWaitTimeout().AsDuration())
	defer cancel()
	say := func(format string, a ...any) error {
		return stream.Send(&clusterapi.HealthCheckProgress{Message: fmt.Sprintf(format, a...)})
	}
	nodes, err := s.system.nodesToCheck(req.GetClusterInfo())
	if err != nil {
		return err
	}
	addresses := make([]string, 0, len(nodes))
	for _, n := range nodes {
		addresses = append(addresses, n.ips[0])
	}
	if err := say("discovered nodes: %q", addresses); err != nil {
		return err
	}
	for _, check := range healthChecks {
		if err := s.await(ctx, check, nodes, say); err != nil {
			return err
		}
	}
	return nil
}

// await returns when the condition is met.
func (s *clusterService) await(ctx context.Context, check healthCheck, nodes []nodeInfo, say func(string, ...any) error) error {
	if err := say("waiting for %s: ...", check.condition); err != nil {
		return err
	}
	if s.system.skips(check.condition) {
		return say("waiting for %s: SKIP", check.condition)
	}
	last := ""
	for {
		changed := s.system.cluster.watch()
		var unmet error
		s.system.cluster.read(func() {
			if unmet = s.system.cluster.findPeers(nodes); unmet == nil {
				unmet = check.met(s.system.cluster, nodes)
			}
		})
		if unmet == nil {
			return say("waiting for %s: OK", check.condition)
		}
		if line := unmet.Error(); line != last {
			last = line
			if err := say("waiting for %s: %s", check.condition, line); err != nil {
				return err
			}
		}
		select {
		case <-changed:
		case <-time.After(healthInterval): // Talos polls as well
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// healthInterval is how often a condition is checked again when nothing changes.
const healthInterval = 5 * time.Second

// every returns a check that each node has the property.
func every(what string, has func(*peer) bool) func(*cluster, []nodeInfo) error {
	return func(_ *cluster, nodes []nodeInfo) error {
		var lacking []string
		for _, n := range nodes {
			if !has(n.peer) {
				lacking = append(lacking, n.ips[0])
			}
		}
		if len(lacking) > 0 {
			return fmt.Errorf("%s: %s", strings.Join(lacking, ", "), what)
		}
		return nil
	}
}

var healthChecks = []healthCheck{
	{"etcd to be healthy", func(c *cluster, nodes []nodeInfo) error {
		if !c.quorum() {
			return fmt.Errorf("rpc error: code = Unknown desc = etcd has no leader")
		}
		return every("service \"etcd\" not in expected state \"Running\"", func(p *peer) bool { return !p.controlPlane || p.serves })(c, nodes)
	}},
	{"etcd members to be consistent across nodes", etcdListsMembers},
	{"etcd members to be control plane nodes", etcdMembersAreControlPlanes},
	{"apid to be ready", every("service \"apid\" is not ready", func(p *peer) bool { return p.up })},
	{"all nodes memory sizes", met},
	{"all nodes disk sizes", met},
	{"no diagnostics", noDiagnostics},
	{"kubelet to be healthy", every("service \"kubelet\" not in expected state \"Running\"", func(p *peer) bool { return p.up && p.registered })},
	{"all nodes to finish boot sequence", every("machine is not in the stage running", func(p *peer) bool { return p.up && p.registered })},
	{"all k8s nodes to report", allNodesReport},
	{"all control plane static pods to be running", every("missing static pods", func(p *peer) bool { return !p.controlPlane || p.pods[0].Image != "" })},
	{"all control plane components to be ready", every("some static pods are not ready", func(p *peer) bool { return !p.controlPlane || podsReady(p.pods) })},
	{nodesReady, every("some nodes are not ready", func(p *peer) bool { return p.up && p.ready })},
	{proxyReady, met},
	{dnsReady, met},
	{"all k8s nodes to report schedulable", met},
}

// skips reports whether the check leaves a condition out (Talos: pkg/cluster/check/default.go). Up to 1.13
// only the CNI "none" counts as no CNI. 1.14 skips without Flannel.
func (s *system) skips(condition string) bool {
	cfg := s.active()
	noCNI := !installsCNI(cfg) || s.act.healthNeedsFlannel && cfg.K8sFlannelCNIConfig() == nil
	proxy, dns := cfg.K8sProxyConfig(), cfg.K8sCoreDNSConfig()
	return map[string]bool{nodesReady: noCNI, proxyReady: proxy == nil || !proxy.Enabled(), dnsReady: noCNI || dns == nil || !dns.Enabled()}[condition]
}

// The conditions that may be skipped.
const (
	nodesReady = "all k8s nodes to report ready"
	proxyReady = "kube-proxy to report ready"
	dnsReady   = "coredns to report ready"
)

func met(*cluster, []nodeInfo) error { return nil }

// etcdListsMembers fails where the check's own call of EtcdMemberList times out (Talos: EtcdConsistentAssertion in pkg/cluster/check).
func etcdListsMembers(c *cluster, _ []nodeInfo) error {
	if c.etcdListensAtAPIServer() || slices.ContainsFunc(c.members(), func(p *peer) bool { return !p.undiscovered }) {
		return nil
	}
	return errors.New("rpc error: code = DeadlineExceeded desc = context deadline exceeded")
}

// noDiagnostics follows NoDiagnostics in Talos' pkg/cluster/check.
func noDiagnostics(_ *cluster, nodes []nodeInfo) error {
	var active []string
	for _, n := range nodes {
		if n.peer.up && n.peer.awaitsCSR() {
			active = append(active, n.ips[0]+": "+csrNotApproved)
		}
	}
	if active == nil {
		return nil
	}
	slices.Sort(active)
	return fmt.Errorf("active diagnostics: %s", strings.Join(active, "; "))
}
