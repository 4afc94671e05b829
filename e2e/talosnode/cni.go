package talosnode

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config"
	document "github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// installsCNI reports whether the config of a control plane has a CNI of its own. With the documents of 1.14, Talos only
// installs Flannel if there is a KubeFlannelCNIConfig (config/container/container.go: K8sFlannelCNIConfig).
func installsCNI(cfg config.Provider) bool {
	if slices.ContainsFunc(cfg.Documents(), func(d document.Document) bool { return d.Kind() == "KubeNetworkConfig" }) {
		return cfg.K8sFlannelCNIConfig() != nil
	}
	raw := cfg.RawV1Alpha1()
	if raw == nil || raw.ClusterConfig == nil || raw.ClusterConfig.ClusterNetwork == nil {
		return true
	}
	cni := raw.ClusterConfig.ClusterNetwork.CNI
	return cni == nil || cni.CNIName != constants.NoneCNI
}

// SetCNI says whether the Kubernetes API of the named cluster has a CNI.
func (c *Clusters) SetCNI(cluster string, deployed bool) {
	for _, one := range c.named(cluster) {
		var same bool
		if one.read(func() { same = one.cni == deployed }); !same {
			one.change(func() { one.cni = deployed })
		}
	}
}

// hasCNI reports whether nodes can be Ready. The kubelet reports NetworkPluginNotReady until a CNI has written its
// config (Talos' documentation, "Deploying Cilium CNI").
func (c *cluster) hasCNI() (has bool) {
	c.read(func() {
		has = c.cni
		for _, p := range c.sorted {
			has = has || p.controlPlane && installsCNI(p.config)
		}
	})
	return has
}

// becomeReady waits for the cluster's CNI.
func (s *system) becomeReady() {
	staysUnready := s.node.cfg.Faults.NeverReady || s.node.cfg.Faults.UnreadyVersion == s.version
	if !staysUnready && s.waitUntil(s.cluster.hasCNI) {
		s.cluster.change(func() { s.self.ready = true })
	}
}
