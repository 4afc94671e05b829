package machineconfig

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

const allIPv6Off, loopbackIPv6Off = "net.ipv6.conf.all.disable_ipv6", "net.ipv6.conf.lo.disable_ipv6"

// ipv6Use has the sysctls that disable IPv6 in both forms, and the tunnel that needs it.
type ipv6Use struct {
	keys, document map[string]string
	tunnel         string
}

func (u *ipv6Use) read(kind string, d *yaml.Node) {
	sysctls := func(params *yaml.Node) map[string]string {
		found := map[string]string{}
		for _, key := range KeysOf(params) {
			if name := strings.ReplaceAll(key, "/", "."); name == allIPv6Off || name == loopbackIPv6Off { // Talos takes both separators
				found[name] = Scalar(params, key)
			}
		}
		return found
	}
	switch kind {
	case MainKind:
		u.keys = sysctls(Find(d, "machine", "sysctls"))
	case "SysctlConfig":
		u.document = sysctls(Find(d, "params"))
	case "SideroLinkConfig":
		u.tunnel = "SideroLink"
	}
	if IsTrue(Scalar(d, "machine", "network", "kubespan", "enabled")) || kind == "KubeSpanConfig" && IsTrue(Scalar(d, "enabled")) {
		u.tunnel = "KubeSpan"
	}
}

// disabledIPv6 warns where a node uses IPv6. Talos' /etc/hosts has ::1 for localhost (controllers/network/etcfile.go), by
// which a control plane reaches its own API server and etcd.
func (k *checker) disabledIPv6() {
	use, sysctls := k.Of().Facts.late.ipv6, map[string]string{}
	maps.Copy(sysctls, use.keys)
	maps.Copy(sysctls, use.document)
	var harm string
	key := allIPv6Off
	switch all, loopback := sysctls[allIPv6Off] == "1", sysctls[loopbackIPv6Off]; {
	case all && use.tunnel != "":
		harm = use.tunnel + " would have no address"
	case all && k.hasIPv6():
		harm = "its IPv6 addresses and subnets would not work"
	case k.ControlPlane() && (all && loopback != "0" || loopback == "1"):
		if harm = "the control plane would lose [::1], an address of localhost by which it reaches its API server"; !all {
			key = loopbackIPv6Off
		}
	default:
		return
	}
	k.warn(inventory.RuleConfigAddress, "remove it, or disable IPv6 only on a NIC, as with net.ipv6.conf.eth0.disable_ipv6", "sets %s: %s", key, harm)
	k.moveLastFinding(func(e Entry) bool { return e.IsKey && strings.ReplaceAll(e.Last(), "/", ".") == key })
}

func (k *checker) hasIPv6() bool {
	s := k.Of().Facts.Subnets
	return slices.ContainsFunc(k.Addresses(), netip.Addr.Is6) ||
		slices.ContainsFunc(slices.Concat(s.Pods, s.Services, []string{k.node.IP}), func(text string) bool { return strings.Contains(text, ":") })
}
