package machineconfig

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// TrustPlaces has the places of each secret in the canonical form: what issues, its private key, and what else is accepted.
var TrustPlaces = map[string]struct{ Issuer, Key, Accepted string }{
	rotation.TalosCA:           {"machine.ca.crt", "machine.ca.key", "machine.acceptedCAs"},
	rotation.KubernetesCA:      {"KubeAPIServerCAConfig.issuingCA.cert", "KubeAPIServerCAConfig.issuingCA.key", "KubeAPIServerCAConfig.acceptedCAs"},
	rotation.AggregatorCA:      {"KubeAggregatorCAConfig.issuingCA.cert", "KubeAggregatorCAConfig.issuingCA.key", "KubeAggregatorCAConfig.acceptedCAs"},
	rotation.ServiceAccountKey: {Key: "KubeServiceAccountConfig.issuer.privateKey", Accepted: "KubeServiceAccountConfig.accepted.publicKeys"},
	rotation.EncryptionKey:     {Key: "KubeEtcdEncryptionConfig"},
	rotation.BootstrapToken:    {Key: "cluster.token"},
	rotation.TrustdToken:       {Key: "machine.token"},
}

// Holdings returns what the config has of the secrets that can be rotated. They must not be logged or stored.
func (c Config) Holdings() (rotation.Holdings, error) {
	s, err := c.EffectiveSettings()
	return s.Holdings(), err
}

// EffectiveSettings returns the config with the settings that it results in, including Talos' defaults.
func (c Config) EffectiveSettings() (Side, error) {
	documents, _ := DocumentsOf(c.Data()) // Parse has read it
	return EffectiveSide(c, Tree(documents).Parsed(), c.Of().Facts.Hardware)
}

// Holdings returns what the config issues with and accepts, for each secret that can be rotated.
func (s Side) Holdings() rotation.Holdings {
	all := rotation.Holdings{}
	for name := range TrustPlaces {
		all[name] = s.Held(name)
	}
	return all
}

// TextAt returns the first value of a key without the space around it, or "".
func (s Side) TextAt(key string) string {
	if key == "" {
		return ""
	}
	return strings.TrimSpace(Scalar(s.First(key)))
}

// Held returns what the config issues with and accepts for one secret, as IDs.
func (s Side) Held(name string) (h rotation.Held) {
	if name == rotation.EncryptionKey {
		h.Accepted, _ = s.EncryptionKeys()
		h.Issuer = append(h.Accepted, "")[0]
	} else {
		p := TrustPlaces[name]
		own := rotation.Value{Crt: s.TextAt(p.Issuer), Key: s.TextAt(p.Key)}
		if h.Accepted = []string{rotation.ID(name, own)}; own.Key != "" {
			h.Issuer = h.Accepted[0]
		}
		for key := range strings.FieldsSeq(p.Accepted) {
			for _, text := range Texts(s.First(key)) {
				h.Accepted = append(h.Accepted, rotation.ID(name, rotation.Value{Crt: text}))
			}
		}
	}
	h.Accepted = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(h.Accepted))), func(id string) bool { return id == "" })
	return h
}

// EncryptionKeys returns the IDs of the keys of the first group of resources, the one that encrypts first. rest is all else that
// decides how the API server encrypts. Talos ends the providers of v1alpha1 with identity, and leaves that out of the document
// that it generates from the same secrets, so a final identity does not count.
func (s Side) EncryptionKeys() (ids []string, rest string) {
	for g, group := range Items(s.First("KubeEtcdEncryptionConfig.config.resources")) {
		rest += Canonical(Find(group, "resources"))
		providers := Items(Find(group, "providers"))
		for i, provider := range providers {
			switch {
			case i == len(providers)-1 && Find(provider, "identity") != nil:
			case g > 0:
				rest += Canonical(provider)
			default:
				ids = append(ids, providerKeys(provider)...)
			}
		}
	}
	return ids, rest
}

// providerKeys includes the provider and the name in the ID of a key, because the stored data has them as its prefix.
func providerKeys(provider *yaml.Node) (ids []string) {
	for _, kind := range KeysOf(provider) {
		for _, key := range Items(Find(provider, kind, "keys")) {
			text := Scalar(key, "secret")
			if name := Scalar(key, "name"); kind != "secretbox" || name != encryptionKeyName {
				text += " " + kind + " " + name
			}
			ids = append(ids, rotation.ID(rotation.EncryptionKey, rotation.Value{Key: text}))
		}
	}
	if ids == nil {
		return []string{rotation.ID(rotation.EncryptionKey, rotation.Value{Key: Canonical(provider)})}
	}
	return ids
}
