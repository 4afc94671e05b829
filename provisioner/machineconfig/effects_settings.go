package machineconfig

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"gopkg.in/yaml.v3"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// The functions of this file derive what a condition compares from the effective settings of a side.

// first returns the first of some keys that has a value, or nil. They are written as in the table of effects.
func (t tree) first(keys ...string) *yaml.Node {
	for _, key := range keys {
		p := placeOf(key)
		if node := find(t.root(documentID{kind: p.kind}), p.path...); canonical(node) != "" && canonical(node) != `""` {
			return node
		}
	}
	return nil
}

// texts returns the items of a list, or the only value.
func texts(node *yaml.Node) (all []string) {
	if text := scalar(node); text != "" {
		return []string{text}
	}
	for _, item := range items(node) {
		all = append(all, scalar(item))
	}
	return all
}

// Endpoint is the URL of the cluster's Kubernetes API in the config, or "".
func (c Config) Endpoint() string { return c.of().facts.endpoint }

func dnsDomain(s side) string {
	return cmp.Or(scalar(s.first("KubeNetworkConfig.dnsDomain")), constants.DefaultDNSDomain)
}

func podSubnets(s side) []string {
	return prefixes(s.of().facts.subnets.pods, constants.DefaultIPv4PodCIDR)
}

func serviceSubnets(s side) []string {
	return prefixes(s.of().facts.subnets.services, constants.DefaultIPv4ServiceCIDR)
}

// prefixes returns subnets in one spelling.
func prefixes(given []string, standard string) []string {
	if len(given) == 0 {
		return []string{standard}
	}
	all := slices.Clone(given)
	for i, text := range all {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			all[i] = prefix.Masked().String()
		}
	}
	return all
}

func nodeMaskSizes(s side) string {
	return cmp.Or(scalar(s.first("KubeNetworkConfig.nodeCIDRMaskSizeIPv4")), strconv.Itoa(constants.DefaultNodeCIDRMaskSizeIPv4)) + " " +
		cmp.Or(scalar(s.first("KubeNetworkConfig.nodeCIDRMaskSizeIPv6")), strconv.Itoa(constants.DefaultNodeCIDRMaskSizeIPv6))
}

func clusterDNS(s side) string { return canonical(s.first(strings.Fields(clusterDNSKeys)...)) }

func seccompDefault(s side) string {
	return strconv.FormatBool(slices.ContainsFunc(strings.Fields(seccompDefaultKeys), func(key string) bool { return isTrue(scalar(s.first(key))) }))
}

// forwardsDNS reports whether pods get the node's DNS cache as their upstream.
func (t tree) forwardsDNS() bool {
	return isTrue(scalar(t.first(hostDNSForwardKey)))
}

// podResolver describes what the config puts into the resolv.conf from which the kubelet makes that of a pod.
func podResolver(s side) string {
	servers := []string{"host"}
	if !s.forwardsDNS() {
		listed := items(s.first("ResolverConfig.nameservers"))
		servers = make([]string, 0, len(listed))
		for _, server := range listed {
			servers = append(servers, scalar(server, "address"))
		}
	}
	return fmt.Sprint(servers, texts(s.first("ResolverConfig.searchDomains.domains")))
}

// kubePrismPort is empty if KubePrism is disabled.
func kubePrismPort(s side) string { return scalar(s.first("KubePrismConfig.port")) }

// kubeSpanMTU is empty if KubeSpan is disabled.
func kubeSpanMTU(s side) string { return scalar(s.first("KubeSpanConfig.mtu")) }

// etcdQuota returns the size limit of etcd's database. For etcd, zero is the default and a negative number is no limit.
func etcdQuota(s side) int64 {
	const standard = 2 << 30
	values := append([]string{""}, texts(s.first("EtcdMemberConfig.extraArgs.quota-backend-bytes"))...)
	quota, _ := strconv.ParseInt(values[len(values)-1], 0, 64) // etcd does not start with anything else
	if quota < 0 {
		return math.MaxInt64
	}
	return cmp.Or(quota, standard)
}

// tokenClaims returns the issuers and audiences that the API server accepts. The first issuer signs. An extra argument
// replaces what Talos would pass (k8s/control_plane_final.go).
func (s side) tokenClaims() (issuers, audiences []string) {
	argument := func(name string) []string {
		return texts(s.first("KubeAPIServerConfig.extraArgs." + name))
	}
	issuer := cmp.Or(scalar(s.first("KubeServiceAccountConfig.issuer.issuerURL")), s.Endpoint())
	if issuers = argument("service-account-issuer"); len(issuers) == 0 {
		issuers = append([]string{issuer}, texts(s.first("KubeServiceAccountConfig.accepted.issuers"))...)
	}
	if audiences = argument("api-audiences"); len(audiences) == 0 {
		audiences = texts(s.first("KubeServiceAccountConfig.accepted.audiences"))
	}
	return issuers, strings.Split(cmp.Or(strings.Join(audiences, ","), issuer), ",")
}

// rejectsTokens reports whether the API server would reject the tokens that it issues now. One common audience is enough.
func (c comparison) rejectsTokens() bool {
	if !c.after.ControlPlane() {
		return false
	}
	oldIssuers, oldAudiences := c.before.tokenClaims()
	issuers, audiences := c.after.tokenClaims()
	return !slices.Contains(issuers, oldIssuers[0]) || !slices.ContainsFunc(oldAudiences, func(a string) bool { return slices.Contains(audiences, a) })
}

// RunningAs returns the config of a node that is known to have a hostname, for example from DHCP. Compare then finds
// nothing breaking in a config that pins this name.
func (c Config) RunningAs(hostname string) Config {
	own := *c.of()
	own.facts.observedHostname = hostname
	return Config{&own}
}

// RunningOn returns the config of a node that is known to run a version of Talos. Without it, Compare assumes the
// version that needs the most reboots.
func (c Config) RunningOn(talosVersion string) Config {
	own := *c.of()
	own.facts.observedVersion = talosVersion
	return Config{&own}
}

// RunningWith returns the config of a node whose disks, links and volumes are known. Compare evaluates selectors on them.
func (c Config) RunningWith(hw effective.Hardware) Config {
	own := *c.of()
	own.facts.hardware = hw
	return Config{&own}
}

// renames reports whether the Node may get another name. A name that no config states is unknown, so it is only the
// same if it is made in the same way (I14).
func (c comparison) renames() bool {
	before := c.before.Hostname()
	if c.after.Hostname() != "" {
		before = cmp.Or(before, c.before.of().facts.observedHostname)
	}
	return c.before.nodeName(before) != c.after.nodeName(c.after.Hostname())
}

// nodeName returns the name of the Node with a hostname. Without one, it describes where the name comes from.
func (s side) nodeName(hostname string) string {
	qualified := isTrue(scalar(s.first("KubeNodeConfig.registerWithFQDN")))
	switch {
	case hostname == "":
		return fmt.Sprintf("stable %t, qualified %t", scalar(s.first("HostnameConfig.auto")) == "stable", qualified)
	case !qualified:
		hostname, _, _ = strings.Cut(hostname, ".")
	}
	return strings.ToLower(hostname)
}
