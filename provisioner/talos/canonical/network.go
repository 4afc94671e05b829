package canonical

import (
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"gopkg.in/yaml.v3"
)

// hostname leaves auto out beside a hostname, which has priority (network/hostname_config.go).
func (b *builder) hostname() {
	b.convert("HostnameConfig")
	if h := b.cfg.NetworkHostnameConfig(); h.Hostname() != "" {
		b.add("HostnameConfig", "", "hostname", h.Hostname())
	} else {
		b.add("HostnameConfig", "", "auto", h.AutoHostname())
	}
}

func (b *builder) resolver() {
	b.convert("ResolverConfig", "StaticHostConfig")
	r := b.cfg.NetworkResolverConfig()
	search := object("disableDefault", r.DisableSearchDomain())
	if domains, given := r.SearchDomains().Get(); given { // an empty list overrides those of DHCP
		search = with(search, []string{"domains"}, nodeOf(domains))
	}
	b.add("ResolverConfig", "", "searchDomains", search, "nameservers", each(r.Resolvers(), func(s config.NetworkResolver) *yaml.Node {
		return object("address", s.Addr, "protocol", s.Protocol, "tlsServerName", s.TLSServerName)
	}))
	dns := b.cfg.NetworkHostDNSConfig()
	enabled := dns != nil && dns.HostDNSEnabled()
	b.add("ResolverConfig", "", "hostDNS", object(
		"enabled", enabled, "forwardKubeDNSToHost", enabled && dns.ForwardKubeDNSToHost(), "resolveMemberNames", enabled && dns.ResolveMemberNames(),
	))
	if enabled && dns.LogLevel() != "" {
		b.add("ResolverConfig", "", "hostDNS", object("logLevel", dns.LogLevel()))
	}
	for _, host := range b.cfg.NetworkStaticHostConfig() {
		b.add("StaticHostConfig", host.IP(), "hostnames", host.Aliases())
	}
}

func (b *builder) timeSync() {
	const kind = "TimeSyncConfig"
	b.convert(kind)
	t := b.cfg.NetworkTimeSyncConfig()
	b.add(kind, "", "enabled", t == nil || !t.Disabled())
	if t == nil {
		return
	}
	b.add(kind, "", "ntp", object("servers", t.Servers())) // also the devices of PTP
	if t.BootTimeout() != 0 {
		b.add(kind, "", "bootTimeout", t.BootTimeout())
	}
	if t.UseNTS() {
		b.add(kind, "", "ntp", object("useNTS", true))
	}
}

func (b *builder) kubeSpan() {
	b.convert("KubeSpanConfig")
	if k := b.cfg.NetworkKubeSpanConfig(); k != nil && k.Enabled() {
		var filters *yaml.Node
		if f := k.Filters(); f != nil {
			filters = object("endpoints", f.Endpoints(), "excludeAdvertisedNetworks", f.ExcludeAdvertisedNetworks(), "peerEndpoints", f.PeerEndpoints())
		}
		b.add("KubeSpanConfig", "", "enabled", true, "advertiseKubernetesNetworks", k.AdvertiseKubernetesNetworks(), "allowDownPeerBypass", !k.ForceRouting(),
			"harvestExtraEndpoints", k.HarvestExtraEndpoints(), "mtu", k.MTU(), "filters", filters)
	}
}

func (b *builder) discovery() {
	b.convert("DiscoveryIdentityConfig", "DiscoveryServiceConfig")
	if identity := b.cfg.DiscoveryIdentityConfig(); identity != nil {
		b.add("DiscoveryIdentityConfig", "", "clusterID", identity.ClusterID(), "clusterSecret", identity.ClusterSecret())
	}
	b.add("DiscoveryServiceConfig", "", "endpoint", unordered(each(b.cfg.DiscoveryServiceConfigs(), func(s config.DiscoveryServiceConfig) *yaml.Node {
		return nodeOf(s.Endpoint())
	})))
	d := b.cfg.Cluster().Discovery()
	b.keep("cluster.discovery.registries.kubernetes.disabled", !d.Enabled() || !d.Registries().Kubernetes().Enabled())
}
