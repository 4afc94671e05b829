package compare

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// The functions of this file derive what a condition compares from the effective settings of a side.

func dnsDomain(s machineconfig.Side) string {
	return cmp.Or(machineconfig.Scalar(s.First("KubeNetworkConfig.dnsDomain")), constants.DefaultDNSDomain)
}

func podSubnets(s machineconfig.Side) []string {
	return prefixes(s.Of().Facts.Subnets.Pods, constants.DefaultIPv4PodCIDR)
}

func serviceSubnets(s machineconfig.Side) []string {
	return prefixes(s.Of().Facts.Subnets.Services, constants.DefaultIPv4ServiceCIDR)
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

func nodeMaskSizes(s machineconfig.Side) string {
	return cmp.Or(machineconfig.Scalar(s.First("KubeNetworkConfig.nodeCIDRMaskSizeIPv4")), strconv.Itoa(constants.DefaultNodeCIDRMaskSizeIPv4)) + " " +
		cmp.Or(machineconfig.Scalar(s.First("KubeNetworkConfig.nodeCIDRMaskSizeIPv6")), strconv.Itoa(constants.DefaultNodeCIDRMaskSizeIPv6))
}

func clusterDNS(s machineconfig.Side) string {
	return machineconfig.Canonical(s.First(strings.Fields(clusterDNSKeys)...))
}

func seccompDefault(s machineconfig.Side) string {
	return strconv.FormatBool(slices.ContainsFunc(strings.Fields(seccompDefaultKeys), func(key string) bool {
		return machineconfig.IsTrue(machineconfig.Scalar(s.First(key)))
	}))
}

// forwardsDNS reports whether pods get the node's DNS cache as their upstream.
func forwardsDNS(t machineconfig.Tree) bool {
	return machineconfig.IsTrue(machineconfig.Scalar(t.First(hostDNSForwardKey)))
}

// podResolver describes what the config puts into the resolv.conf from which the kubelet makes that of a pod.
func podResolver(s machineconfig.Side) string {
	servers := []string{"host"}
	if !forwardsDNS(s.Tree) {
		listed := machineconfig.Items(s.First("ResolverConfig.nameservers"))
		servers = make([]string, 0, len(listed))
		for _, server := range listed {
			servers = append(servers, machineconfig.Scalar(server, "address"))
		}
	}
	return fmt.Sprint(servers, machineconfig.Texts(s.First("ResolverConfig.searchDomains.domains")))
}

// kubePrismPort is empty if KubePrism is disabled.
func kubePrismPort(s machineconfig.Side) string {
	return machineconfig.Scalar(s.First("KubePrismConfig.port"))
}

// kubeSpanMTU is empty if KubeSpan is disabled.
func kubeSpanMTU(s machineconfig.Side) string {
	return machineconfig.Scalar(s.First("KubeSpanConfig.mtu"))
}

// etcdQuota returns the size limit of etcd's database. For etcd, zero is the default and a negative number is no limit.
func etcdQuota(s machineconfig.Side) int64 {
	const standard = 2 << 30
	values := append([]string{""}, machineconfig.Texts(s.First("EtcdMemberConfig.extraArgs.quota-backend-bytes"))...)
	quota, _ := strconv.ParseInt(values[len(values)-1], 0, 64) // etcd does not start with anything else
	if quota < 0 {
		return math.MaxInt64
	}
	return cmp.Or(quota, standard)
}

// tokenClaims returns the issuers and audiences that the API server accepts. The first issuer signs. An extra argument
// replaces what Talos would pass (k8s/control_plane_final.go).
func tokenClaims(s machineconfig.Side) (issuers, audiences []string) {
	argument := func(name string) []string {
		return machineconfig.Texts(s.First("KubeAPIServerConfig.extraArgs." + name))
	}
	issuer := cmp.Or(machineconfig.Scalar(s.First("KubeServiceAccountConfig.issuer.issuerURL")), s.Endpoint())
	if issuers = argument("service-account-issuer"); len(issuers) == 0 {
		issuers = append([]string{issuer}, machineconfig.Texts(s.First("KubeServiceAccountConfig.accepted.issuers"))...)
	}
	if audiences = argument("api-audiences"); len(audiences) == 0 {
		audiences = machineconfig.Texts(s.First("KubeServiceAccountConfig.accepted.audiences"))
	}
	return issuers, strings.Split(cmp.Or(strings.Join(audiences, ","), issuer), ",")
}

// rejectsTokens reports whether the API server would reject the tokens that it issues now. One common audience is enough.
func (c comparison) rejectsTokens() bool {
	if !c.after.ControlPlane() {
		return false
	}
	oldIssuers, oldAudiences := tokenClaims(c.before)
	issuers, audiences := tokenClaims(c.after)
	return !slices.Contains(issuers, oldIssuers[0]) || !slices.ContainsFunc(oldAudiences, func(a string) bool { return slices.Contains(audiences, a) })
}

// renames reports whether the Node may get another name. A name that no config states is unknown, so it is only the
// same if it is made in the same way (I14).
func (c comparison) renames() bool {
	before := c.before.Hostname()
	if c.after.Hostname() != "" {
		before = cmp.Or(before, c.before.Of().Facts.ObservedHostname)
	}
	return nodeName(c.before, before) != nodeName(c.after, c.after.Hostname())
}

// nodeName returns the name of the Node with a hostname. Without one, it describes where the name comes from.
func nodeName(s machineconfig.Side, hostname string) string {
	qualified := machineconfig.IsTrue(machineconfig.Scalar(s.First("KubeNodeConfig.registerWithFQDN")))
	switch {
	case hostname == "":
		return fmt.Sprintf("stable %t, qualified %t", machineconfig.Scalar(s.First("HostnameConfig.auto")) == "stable", qualified)
	case !qualified:
		hostname, _, _ = strings.Cut(hostname, ".")
	}
	return strings.ToLower(hostname)
}
