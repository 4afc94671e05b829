package components

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// hasFlannelWithoutProxy reports whether nothing in some manifests routes to Services. Unlike Cilium, Flannel cannot do that.
func hasFlannelWithoutProxy(objects []map[string]any) bool {
	hasDaemonSet := func(prefix string) bool {
		return slices.ContainsFunc(objects, func(fields map[string]any) bool {
			o := unstructured.Unstructured{Object: fields}
			return o.GetKind() == "DaemonSet" && strings.HasPrefix(o.GetName(), prefix)
		})
	}
	return hasDaemonSet("kube-flannel") && !hasDaemonSet("kube-proxy")
}

// warnOfMissingProxy blocks nothing, because the cluster may get its service proxy from elsewhere.
func (r *Runner) warnOfMissingProxy() finding.Finding {
	f := finding.Find(finding.CodeManifest, "", "the current manifests have Flannel without kube-proxy: once kube-proxy is deleted, Services and cluster DNS stop working")
	f.Hint = "do not prune unless another service proxy runs: enable kube-proxy in the machine config, and run " + advice.ConfigApply.Of(r.o.Cluster).Inline()
	return f
}
