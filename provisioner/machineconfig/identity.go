package machineconfig

import (
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// Identity returns what no other cluster should have. It is empty if the config cannot be read.
func (c Config) Identity() rotation.Identity {
	s, err := c.EffectiveSettings()
	if err != nil {
		return rotation.Identity{}
	}
	id := rotation.Identity{ClusterID: c.ClusterFingerprint(), CAs: map[string]string{}}
	for _, name := range []string{rotation.TalosCA, rotation.KubernetesCA, rotation.AggregatorCA} {
		id.CAs[name] = rotation.ID(name, rotation.Value{Crt: s.TextAt(TrustPlaces[name].Issuer)})
	}
	id.CAs[rotation.EtcdCA] = rotation.ID(rotation.EtcdCA, rotation.Value{Crt: s.TextAt("EtcdCAConfig.issuingCA.cert")})
	id.Discovers = len(Items(s.First("DiscoveryServiceConfig.endpoint"))) > 0
	return id
}

// findSharedSecrets warns of clusters that were made from the same secrets. It is no error, because they may be running.
func findSharedSecrets(members []member) (findings inventory.Findings) {
	var seen []member // a control plane of each cluster
	for _, m := range members {
		if m.identity.CAs == nil || slices.ContainsFunc(seen, func(other member) bool { return other.node.Cluster == m.node.Cluster }) {
			continue
		}
		field := "machineConfig"
		if m.node.GeneratesConfig() {
			field = "secretsBundle"
		}
		for _, other := range seen {
			if shared := m.identity.DescribeShared(other.identity); shared != "" {
				message := fmt.Sprintf("the clusters %s and %s have the same %s", m.node.Cluster, other.node.Cluster, shared)
				findings = append(findings, findingAt(m.node, field, inventory.Warning, inventory.RuleConfigShared, message, rotation.SharedHint))
				break
			}
		}
		seen = append(seen, m)
	}
	return findings
}
