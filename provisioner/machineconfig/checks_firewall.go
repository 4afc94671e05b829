package machineconfig

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// firewall is the ingress firewall of a config, as far as it concerns TCP. With the default action block, a rule
// admits its subnets. With accept, it drops all others (Talos' nftables_chain_config.go).
type firewall struct {
	blocks bool
	rules  []firewallRule
	// kubeSpan means that other nodes arrive on a link which the firewall trusts.
	kubeSpan bool
}

type firewallRule struct {
	ports           [][2]int
	subnets, except []netip.Prefix
}

func (f *firewall) read(kind string, d *yaml.Node) {
	switch kind {
	case MainKind:
		f.kubeSpan = f.kubeSpan || IsTrue(Scalar(d, "machine", "network", "kubespan", "enabled"))
	case "KubeSpanConfig":
		f.kubeSpan = f.kubeSpan || IsTrue(Scalar(d, "enabled"))
	case "NetworkDefaultActionConfig":
		f.blocks = Scalar(d, "ingress") == "block"
	case "NetworkRuleConfig":
		if Scalar(d, "portSelector", "protocol") != "tcp" {
			return
		}
		rule := firewallRule{subnets: prefixesOf(FindAll(d, "ingress", "subnet")), except: prefixesOf(FindAll(d, "ingress", "except"))}
		for _, ports := range FindAll(d, "portSelector", "ports") {
			rule.ports = append(rule.ports, portRange(Scalar(ports)))
		}
		f.rules = append(f.rules, rule)
	}
}

// prefixesOf leaves out what is no subnet, which Talos reports.
func prefixesOf(nodes []*yaml.Node) (prefixes []netip.Prefix) {
	for _, n := range nodes {
		if prefix, err := netip.ParsePrefix(Scalar(n)); err == nil {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// portRange takes a port, or a range like 50000-50001.
func portRange(text string) [2]int {
	first, last, isRange := strings.Cut(text, "-")
	if !isRange {
		last = first
	}
	low, _ := strconv.Atoi(strings.TrimSpace(first)) // Talos reports what is no number
	high, _ := strconv.Atoi(strings.TrimSpace(last))
	return [2]int{low, high}
}

// admits reports whether a connection to a port passes, if its source matches the rules that match says.
func (f firewall) admits(port int, match func(firewallRule) bool) bool {
	for _, rule := range f.rules {
		if rule.names(port) && match(rule) == f.blocks {
			return f.blocks
		}
	}
	return !f.blocks
}

func (f firewall) admitsAnybody(port int) bool {
	return f.admits(port, func(rule firewallRule) bool { return len(rule.subnets) > 0 })
}

func (f firewall) admitsFrom(port int, source netip.Addr) bool {
	has := func(p netip.Prefix) bool { return p.Contains(source) }
	return f.admits(port, func(rule firewallRule) bool {
		return slices.ContainsFunc(rule.subnets, has) && !slices.ContainsFunc(rule.except, has)
	})
}

// RestrictsPort reports whether a firewall rule names a TCP port, and keeps some address from it. A port that only the default
// action closes may have been forgotten.
func (c Config) RestrictsPort(port int) bool {
	f := c.Of().Facts.late.firewall
	admitsAll := func(rule firewallRule) bool {
		return len(rule.except) == 0 && slices.ContainsFunc(rule.subnets, func(p netip.Prefix) bool { return p.Bits() == 0 })
	}

	return slices.ContainsFunc(f.rules, func(rule firewallRule) bool { return rule.names(port) }) && !f.admits(port, admitsAll)
}

func (r firewallRule) names(port int) bool {
	return slices.ContainsFunc(r.ports, func(ports [2]int) bool { return ports[0] <= port && port <= ports[1] })
}

// firewall cannot tell whether a subnet contains the controller, because validation runs on any host.
func (k *checker) firewall() {
	f, report := k.Of().Facts.late.firewall, k.fail
	if f.kubeSpan || k.HasKind("SideroLinkConfig") {
		report = k.warn // the node answers on that link
	}
	if !f.admitsAnybody(constants.ApidPort) {
		report(inventory.RuleConfigFirewall, "add a NetworkRuleConfig that opens the port to the networks of provision and the control planes",
			"has a firewall that blocks all access to TCP port %d: the node would be unreachable", constants.ApidPort)
	}
}

// Peer is a node as the source of connections to the other nodes of its cluster.
type Peer struct {
	name         string
	controlPlane bool
	addresses    []netip.Addr
	// complete means that the node has no other addresses, such as leases.
	complete bool
}

// Peer returns the node that has this config, as a peer of others.
func (c Config) Peer(n inventory.Node) Peer {
	l := c.Of().Facts.Links
	p := Peer{name: n.Name, controlPlane: c.ControlPlane(), addresses: c.Addresses()}
	p.complete = len(p.addresses) > 0 && l.Leases == 0 && l.documented
	if ip, err := netip.ParseAddr(n.IP); err == nil && !slices.Contains(p.addresses, ip) {
		p.addresses, p.complete = append(p.addresses, ip), false
	}
	return p
}

type clusterPort struct {
	port                           int
	service                        string
	onWorkers                      bool // all are on control planes
	fromControlPlanes, fromWorkers bool
	// bypassed means that a cluster can work without the direct connection, for example through a load balancer.
	bypassed bool
}

func (c clusterPort) usedBy(p Peer) bool {
	return p.controlPlane && c.fromControlPlanes || !p.controlPlane && c.fromWorkers
}

// clusterPorts are the connections between nodes (Talos documentation, "Ingress Firewall").
var clusterPorts = []clusterPort{
	{port: constants.EtcdClientPort, service: "etcd", fromControlPlanes: true},
	{port: constants.EtcdPeerPort, service: "etcd", fromControlPlanes: true},
	{port: constants.DefaultControlPlanePort, service: "kube-apiserver", fromControlPlanes: true, fromWorkers: true, bypassed: true},
	{port: constants.KubeletPort, service: "the kubelet", onWorkers: true, fromControlPlanes: true},
	{port: constants.ApidPort, service: "apid", onWorkers: true, fromControlPlanes: true, bypassed: true},
	{port: constants.TrustdPort, service: "trustd", fromWorkers: true},
}

// exposure is what a node's config says about connections from its peers.
type exposure struct {
	firewall
	controlPlane  bool
	apiServerPort int
}

func (c Config) exposure() exposure {
	late := c.Of().Facts.late
	return exposure{late.firewall, c.ControlPlane(), late.apiServerPort}
}

// filters reports whether any connection of a peer may be dropped.
func (e exposure) filters() bool { return !e.kubeSpan && (e.blocks || len(e.rules) > 0) }

// shutsOut reports each port of a node that a peer cannot connect to. No trial can find that, because Talos keeps
// established connections: the cluster works until one of the two restarts.
func (e exposure) shutsOut(n inventory.Node, peers []Peer) *checker {
	k := &checker{node: n}
	for _, need := range clusterPorts {
		port := need.port
		if port == constants.DefaultControlPlanePort && e.apiServerPort != 0 {
			port = e.apiServerPort
		}
		open := e.admitsAnybody(port)
		if !e.filters() || !e.controlPlane && !need.onWorkers || port == constants.ApidPort && !open { // checker.firewall reports the last
			continue
		}
		var names []string
		report := k.warn
		for _, p := range peers {
			if p.name == n.Name || !need.usedBy(p) {
				continue
			}
			if !open || len(p.addresses) > 0 && !slices.ContainsFunc(p.addresses, func(a netip.Addr) bool { return e.admitsFrom(port, a) }) {
				if names = append(names, p.name); !open || p.complete && !need.bypassed {
					report = k.fail
				}
			}
		}
		if len(names) > 0 {
			report(inventory.RuleConfigFirewall, "add a NetworkRuleConfig that opens the port to the node network",
				"has a firewall that blocks %s from reaching %s on TCP port %d: open connections survive, so the cluster would break at a later restart", someOf(names), need.service, port)
		}
	}
	return k
}

// someOf names the first of some nodes, and counts the others.
func someOf(names []string) string {
	const most = 3
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:most], ", ") + " and " + strconv.Itoa(len(names)-most) + " more"
}

// firewalls checks the firewall of each member of a cluster against the others.
func firewalls(members []member) (findings inventory.Findings) {
	peers := make([]Peer, 0, len(members))
	for _, m := range members {
		if m.peer.name != "" {
			peers = append(peers, m.peer)
		}
	}
	for _, m := range members {
		findings = append(findings, m.exposure.shutsOut(m.node, peers).findings...)
	}
	return findings
}
