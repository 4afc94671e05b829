package components

import (
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// removedOptions are the options that a minor version of Kubernetes removed. A component that still has one of them does
// not start.
type removedOptions struct {
	minor int
	// flags belong to one component.
	flags map[talos.Component][]string
	// gates are feature gates, which several components may have.
	gates []string
}

// removals have the names that siderolabs/go-kubernetes (MPL-2.0) collects in kubernetes/upgrade/checks.go from the
// changelogs of Kubernetes. That package is not imported, because it links the API types of Kubernetes. Add the options
// of a new version before a release of this program that upgrades to it.
var removals = []removedOptions{
	{minor: 31, gates: []string{
		"APIPriorityAndFairness", "CSINodeExpandSecret", "ConsistentHTTPGetHandlers", "DefaultHostNetworkHostPortsInPodTemplates",
		"ServiceNodePortStaticSubrange", "SkipReadOnlyValidationGCE",
	}, flags: map[talos.Component][]string{
		talos.Kubelet:           {"keep-terminated-pod-volumes", "iptables-masquerade-bit", "iptables-drop-bit"},
		talos.ControllerManager: {"volume-host-cidr-denylist", "volume-host-allow-local-loopback", "horizontal-pod-autoscaler-upscale-delay", "horizontal-pod-autoscaler-downscale-delay"},
	}},
	{minor: 32, gates: []string{
		"AllowServiceLBStatusOnNonLB", "CloudDualStackNodeIPs", "DRAControlPlaneController", "HPAContainerMetrics", "KMSv2", "KMSv2KDF",
		"LegacyServiceAccountTokenCleanUp", "MinDomainsInPodTopologySpread", "NewVolumeManagerReconstruction", "NodeOutOfServiceVolumeDetach",
		"ServerSideApply", "ServerSideFieldValidation", "StableLoadBalancerNodeSet", "ValidatingAdmissionPolicy", "ZeroLimitedNominalConcurrencyShares",
	}},
	{minor: 33, gates: []string{
		"AppArmor", "AppArmorFields", "CPUManager", "DisableCloudProviders", "DisableKubeletCloudCredentialProviders", "JobPodFailurePolicy",
		"KubeProxyDrainingTerminatingNodes", "PDBUnhealthyPodEvictionPolicy", "PersistentVolumeLastPhaseTransitionTime", "VolumeCapacityPriority",
	}, flags: map[talos.Component][]string{talos.APIServer: {"cloud-config"}}},
	{minor: 34, gates: []string{"DevicePluginCDIDevices", "LegacySidecarContainers", "PodDisruptionConditions"}, flags: map[talos.Component][]string{talos.Kubelet: {"cloud-config"}}},
	{minor: 35, gates: []string{"SizeMemoryBackedVolumes", "UserNamespacesHostNetworkSupport"}, flags: map[talos.Component][]string{talos.Kubelet: {"pod-infra-container-image"}}},
	{minor: 36, gates: []string{"CSIMigrationPortworx", "HonorPVReclaimPolicy", "InTreePluginPortworxUnregister", "WatchFromStorageWithoutResourceVersion"}},
	{minor: 37, gates: []string{"AnyVolumeDataSource", "DeclarativeValidationTakeover", "GangScheduling", "PreventStaticPodAPIReferences", "WorkloadAwarePreemption"},
		flags: map[talos.Component][]string{talos.Kubelet: {
			"application-metrics-count-limit", "boot-id-file", "container-hints", "containerd", "containerd-namespace", "enable-load-reader",
			"event-storage-age-limit", "event-storage-event-limit", "global-housekeeping-interval", "log-cadvisor-usage", "machine-id-file",
			"storage-driver-user", "storage-driver-password", "storage-driver-host", "storage-driver-db", "storage-driver-table",
			"storage-driver-secure", "storage-driver-buffer-duration",
		}}},
}

// removedArgs returns the arguments of a component that an upgrade between two versions removes.
func removedArgs(c talos.Component, args []string, from, to upgrade.Version) []string {
	var found []string
	for _, arg := range args {
		flag, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		for _, r := range removals {
			if r.minor <= from.Minor || r.minor > to.Minor {
				continue
			}
			if slices.Contains(r.flags[c], flag) {
				found = append(found, "--"+flag)
			}
			if flag != "feature-gates" {
				continue
			}
			for gate := range strings.SplitSeq(value, ",") {
				if name, _, _ := strings.Cut(gate, "="); slices.Contains(r.gates, name) {
					found = append(found, "--"+flag+"="+gate)
				}
			}
		}
	}
	return found
}

// removedKinds reports the kinds of objects that somebody uses and that the target no longer has.
func (r *Runner) removedKinds(ctx context.Context) []upgrade.Finding {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	kinds, err := r.o.API.Deprecated(ctx)
	if err != nil {
		return []upgrade.Finding{upgrade.Find(upgrade.CodeObsoleteUnknown, "", "cannot check for clients of APIs that are removed in %s: %v", r.o.Target, err)}
	}
	var found []upgrade.Finding
	for _, k := range kinds {
		removed, err := upgrade.ParseVersion(k.RemovedIn + ".0")
		if err == nil && removed.Compare(r.o.Target) <= 0 {
			found = append(found, upgrade.Find(upgrade.CodeObsolete, "", "a client requested %s, which is removed in Kubernetes %s", k.Name, k.RemovedIn))
		}
	}
	return found
}
