package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// fatalSetting works on Talos 1.13, or passes its validation, and keeps a component from starting on Talos 1.14.
type fatalSetting struct {
	patch string
	// named is in the finding of provision.
	named string
	// log are the arguments of `talosctl logs`, and failure is what real Talos 1.14 writes there.
	log, failure string
}

func fatalFlags() []fatalSetting {
	flag := func(section, name, value, log, failure string) fatalSetting {
		return fatalSetting{fmt.Sprintf("cluster: {%s: {extraArgs: {%s: '%s'}}}\n", section, name, value), name, log, failure}
	}
	return []fatalSetting{
		flag("controllerManager", "node-cidr-mask-size", "25", containerLog("kube-controller-manager"), "is not allowed if --node-cidr-mask-size is set"),
		flag("apiServer", "tls-min-version", "VersionTLS12", "controller-runtime", `tls-min-version.* is not allowed`),
		flag("etcd", "cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "etcd", "cipher suites cannot be configured"),
		flag("etcd", "tls-max-version", "TLS1.2", "etcd", "is greater than max version"),
		flag("etcd", "experimental-warning-apply-duration", "200ms", "etcd", "flag provided but not defined"),
	}
}

// containerLog selects the newest container of a static pod. The function node runs talosctl.
func containerLog(name string) string {
	return fmt.Sprintf(`-k $(node containers -k | grep -o 'kube-system/%s-[^ ]*:%[1]s:[^ ]*' | tail -n 1)`, name)
}

func TestAnUpgradeIsRefusedUntilTheFlagsFitTheNextTalos(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.RunVersion(t, taloslab.LegacyTalos, 30*time.Minute, func(l *taloslab.Lab) {
		const patch = `cluster:
  controllerManager: {extraArgs: {node-cidr-mask-size: "25"}}
  apiServer: {extraArgs: {tls-min-version: VersionTLS12}}
  etcd: {extraArgs: {experimental-warning-apply-duration: 200ms}}
`
		const upgrade = "sudo provision upgrade --cluster prod --single-node --to " + taloslab.PreviousTalos
		const settings = "configs/prod/controlplane/20-settings.yaml"
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 1, Workers: 1, ControlPlanePatch: patch})
		adopt(l, c)

		check := untouched(t, c.Nodes...)
		wantOutput(t, l, upgrade+" --yes", 3, settings, "node-cidr-mask-size-ipv4", "tls-min-version", "rename it to warning-apply-duration")
		check()

		enter(l, "sed -i 's/node-cidr-mask-size/&-ipv4/; s/experimental-warning/warning/; s/tls-min-version: VersionTLS12/v: \"1\"/' "+settings)
		wantOutput(t, l, upgrade+" --dry-run", 3, "provision config apply --cluster prod")
		enter(l, applyConfigs+" --single-node && "+upgrade+" --dry-run")
	})
}

func TestRealTalosDoesNotStartWithWhatValidationRefuses(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.Run(t, 30*time.Minute, func(l *taloslab.Lab) {
		const replacement = "cluster: {controllerManager: {extraArgs: {node-cidr-mask-size-ipv4: '25'}}}\n"
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 1, Contract: taloslab.LegacyContract, ControlPlanePatch: replacement})
		n := c.Nodes[0]
		if subnet := nodesOf(t, l, c)[n.Name].Spec.PodCIDR; !strings.HasSuffix(subnet, "/25") {
			t.Errorf("with the replacement that provision names, the node has the subnet %s", subnet)
		}
		adopt(l, c)

		partialPolicy := fatalSetting{"cluster: {apiServer: {auditPolicy: {rules: [{level: None}]}}}\n", "apiVersion", containerLog("kube-apiserver"), "audit policy"}
		talosctl := fmt.Sprintf(`node() { talosctl --talosconfig %s -n %s "$@" 2>/dev/null; }; `, c.Talosconfig, n.Address)
		enter(l, "provision config render "+n.Name+" --cluster prod --out good.yaml")
		for _, setting := range append([]fatalSetting{partialPolicy}, fatalFlags()...) {
			l.WriteFile("configs/prod/controlplane/60-fatal.yaml", setting.patch)
			wantOutput(t, l, "provision inventory validate", 2, "60-fatal.yaml:1", setting.named)

			enter(l, talosctl+"until node apply-config --mode no-reboot -f good.yaml -p @configs/prod/controlplane/60-fatal.yaml; do sleep 2; done")
			if setting.log == "etcd" { // it only reads its flags at a boot
				enter(l, talosctl+"until node reboot --wait=false; do sleep 2; done")
			}
			l.Type(fmt.Sprintf("%suntil node logs %s | grep -m 1 -e '%s'; do sleep 2; done", talosctl, setting.log, setting.failure), 5*time.Minute, func(string) string { return "" })
		}
	})
}
