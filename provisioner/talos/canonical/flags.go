package canonical

import (
	"net/netip"
	"slices"
)

// Flag is an extra argument of a component for which a document has a field.
type Flag struct {
	Name string
	// Kind and Path are those of the field.
	Kind string
	Path []string
	// Tag is the YAML type of the field. A flag is always a string.
	Tag string
}

// IsText reports whether the field is a string.
func (f Flag) IsText() bool { return f.Tag == textTag }

// ProxyFlags returns flags of kube-proxy with their fields in its config file (Options.AddFlags in Kubernetes' cmd/kube-proxy/app).
func ProxyFlags() []Flag {
	const kind = "KubeProxyConfig"
	return []Flag{
		{"proxy-mode", kind, []string{"mode"}, textTag},
		{"bind-address", kind, []string{"config", "bindAddress"}, textTag},
		{"metrics-bind-address", kind, []string{"config", "metricsBindAddress"}, textTag},
		{"healthz-bind-address", kind, []string{"config", "healthzBindAddress"}, textTag},
		{"ipvs-scheduler", kind, []string{"config", "ipvs", "scheduler"}, textTag},
		{"ipvs-strict-arp", kind, []string{"config", "ipvs", "strictARP"}, "!!bool"},
	}
}

// MaskSizeFlags returns the flags of the controller manager that override the size of a Node's pod CIDR.
func MaskSizeFlags() (ipv4, ipv6 Flag) {
	const kind = "KubeNetworkConfig"
	return Flag{"node-cidr-mask-size-ipv4", kind, []string{"nodeCIDRMaskSizeIPv4"}, "!!int"},
		Flag{"node-cidr-mask-size-ipv6", kind, []string{"nodeCIDRMaskSizeIPv6"}, "!!int"}
}

// nodeMaskSizes adds the sizes that the controller manager gets. Talos passes one for each address family of the pods
// (k8s/control_plane_final.go).
func (b *builder) nodeMaskSizes() {
	network := b.cfg.K8sNetworkConfig()
	if network == nil {
		return
	}
	ipv4, ipv6 := MaskSizeFlags()
	b.add(ipv4.Kind, "", ipv4.Path[0], network.NodeCIDRMaskSizeIPv4(), ipv6.Path[0], network.NodeCIDRMaskSizeIPv6())
	if slices.ContainsFunc(network.PodCIDRs(), func(p netip.Prefix) bool { return p.Addr().Is4() }) {
		b.foldFlag("KubeControllerManagerConfig", ipv4)
	}
	if slices.ContainsFunc(network.PodCIDRs(), func(p netip.Prefix) bool { return p.Addr().Is6() }) {
		b.foldFlag("KubeControllerManagerConfig", ipv6)
	}
}

// foldFlag moves a flag from the extraArgs of a component to its field.
func (b *builder) foldFlag(component string, flag Flag) {
	value := textAt(lookUp(b.form.Find(component, ""), "extraArgs"), flag.Name)
	if value == "" {
		return
	}
	b.form = b.form.With(Place{Kind: component, Path: []string{"extraArgs", flag.Name}}, nil)
	b.form = b.form.With(Place{Kind: flag.Kind, Path: flag.Path}, scalar(flag.Tag, value))
}
