package canonical

import (
	"cmp"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/etcd"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
)

// etcd adds the settings of a control plane's etcd, as secrets/root.go and etcd/config.go read them.
func (b *builder) etcd() {
	b.convert(etcd.EtcdCAConfig, etcd.EtcdMemberConfig)
	if !b.isControlPlane() {
		return
	}

	if ca := b.cfg.EtcdCAConfig(); ca != nil {
		b.add(etcd.EtcdCAConfig, "", "issuingCA", keyPair(ca.IssuingCA(), "cert"), "acceptedCAs", certificates(ca.AcceptedCAs()))
	}

	member, image := EtcdMember(b.cfg)
	b.add(etcd.EtcdMemberConfig, "", "image", image, "extraArgs", arguments(member.ExtraArgs()),
		"advertisedSubnets", member.AdvertisedSubnets(), "listenSubnets", member.ListenSubnets())
}

// EtcdMember returns the settings of etcd in either form, or its defaults. The image is empty unless the config names one,
// because the default is that of the node's Talos, and not that of machinery.
func EtcdMember(cfg coreconfig.Provider) (_ config.EtcdMemberConfig, image string) {
	if document, found := cfg.EtcdMemberConfig().(*etcd.EtcdMemberConfigV1Alpha1); found {
		return document, document.MemberImage
	}

	section := &v1alpha1.EtcdConfig{} //nolint:staticcheck // contracts before 1.15 have only this section
	if raw := cfg.RawV1Alpha1(); raw != nil && raw.ClusterConfig != nil {
		section = cmp.Or(raw.ClusterConfig.EtcdConfig, section) //nolint:staticcheck // as above
	}

	return section, section.ContainerImage
}
