package machineconfig

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// The flags of etcd that Talos refuses in extraArgs (denyListArgs in system/services/etcd.go). Those that it adds to
// denyListArgs after WithDenyList, such as initial-cluster-state, may be set.
var (
	reservedEtcdFlags = []string{
		"name", "data-dir", "listen-peer-urls", "listen-client-urls", "auto-tls", "client-cert-auth", "cert-file", "key-file", "trusted-ca-file",
		"peer-auto-tls", "peer-client-cert-auth", "peer-cert-file", "peer-key-file", "peer-trusted-ca-file",
	}
	reservedEtcdFlagsUntil13 = []string{
		"experimental-initial-corrupt-check", "experimental-watch-progress-notify-interval", "experimental-compact-hash-check-enabled",
	}
	reservedEtcdFlagsSince14 = []string{"listen-client-http-urls", "feature-gates", "watch-progress-notify-interval", "tls-min-version"}
)

// etcdFlags refuses what Talos only notices when it starts etcd. That is after a reboot, so no try protects the node.
func (k *checker) etcdFlags() {
	if !k.ControlPlane() {
		return
	}
	var ofVersion []string
	if k.atLeast(14) {
		ofVersion = reservedEtcdFlagsSince14
	} else if k.versionKnown {
		ofVersion = reservedEtcdFlagsUntil13
	}
	for _, flag := range k.of().facts.late.etcdFlags {
		if slices.Contains(reservedEtcdFlags, flag) || slices.Contains(ofVersion, flag) {
			hint := "remove it"
			if strings.HasPrefix(flag, "listen-") {
				hint += ", and select the addresses with cluster.etcd.listenSubnets"
			}
			k.fail(inventory.RuleConfigEtcd, hint, "has %s in cluster.etcd.extraArgs, which Talos reserves: etcd would not start", flag)
		}
	}
}
