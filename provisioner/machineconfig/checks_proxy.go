package machineconfig

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"golang.org/x/net/http/httpproxy"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// proxyUse has the proxy variables that Talos' own gRPC connections follow (pkg/machinery/client/dialer).
type proxyUse struct {
	// enabled stands for the URL, which may have a password.
	enabled bool
	noProxy string
}

func (u *proxyUse) read(kind string, d *yaml.Node) {
	for _, env := range slices.Concat(At(MainKind, "machine.env").in(kind, d), At("EnvironmentConfig", "variables").in(kind, d)) {
		u.enabled = u.enabled || Scalar(env, "HTTPS_PROXY") != "" || Scalar(env, "https_proxy") != ""
		u.noProxy = cmp.Or(Scalar(env, "NO_PROXY"), Scalar(env, "no_proxy"), u.noProxy)
	}
}

// diverts reports whether a connection to trustd on a host would go to the proxy.
func (u proxyUse) diverts(host string) bool {
	config := httpproxy.Config{HTTPSProxy: "proxy.invalid", NoProxy: u.noProxy}
	target := &url.URL{Scheme: "https", Host: net.JoinHostPort(host, strconv.Itoa(constants.TrustdPort))}
	proxy, _ := config.ProxyFunc()(target) // only a bad proxy URL is an error
	return u.enabled && proxy != nil
}

// checkProxiedEndpoint is the part of the check that needs no other node.
func (k *checker) checkProxiedEndpoint() {
	endpoint, err := url.Parse(k.Endpoint())
	if err == nil && endpoint.Hostname() != "" && k.Of().Facts.late.proxy.diverts(endpoint.Hostname()) {
		k.reportProxy("the cluster endpoint " + endpoint.Hostname())
	}
}

// checkProxiedControlPlanes reports a node that would reach no control plane directly.
func (k *checker) checkProxiedControlPlanes(peers func() []Peer) {
	proxy := k.Of().Facts.late.proxy
	if !proxy.enabled {
		return
	}
	var addresses []string
	for _, p := range peers() {
		for _, address := range p.addresses {
			if p.controlPlane {
				addresses = append(addresses, address.String())
			}
		}
	}
	if len(addresses) > 0 && !slices.ContainsFunc(addresses, func(a string) bool { return !proxy.diverts(a) }) {
		k.reportProxy("the control planes")
	}
}

// reportProxy is about workers, whose apid gets its certificate from trustd at each boot (siderolabs/talos#10990).
func (k *checker) reportProxy(omitted string) {
	if k.ControlPlane() {
		return
	}
	k.foretell(inventory.RuleConfigAddress, "add the cluster endpoint and the subnet of the nodes to no_proxy",
		"sets https_proxy, and its no_proxy omits %s: unless the proxy relays to trustd, the Talos API would not start after a reboot, and no config could reach the node", omitted)
	k.moveLastFinding(func(e Entry) bool { return e.IsKey && strings.EqualFold(e.Last(), "https_proxy") })
}
