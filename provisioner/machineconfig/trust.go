package machineconfig

import (
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// trustPlaces has the places of each secret in the canonical form: what issues, its private key, and what else is accepted.
var trustPlaces = map[string]struct{ issuer, key, accepted string }{
	rotation.TalosCA:           {"machine.ca.crt", "machine.ca.key", "machine.acceptedCAs"},
	rotation.KubernetesCA:      {"KubeAPIServerCAConfig.issuingCA.cert", "KubeAPIServerCAConfig.issuingCA.key", "KubeAPIServerCAConfig.acceptedCAs"},
	rotation.AggregatorCA:      {"KubeAggregatorCAConfig.issuingCA.cert", "KubeAggregatorCAConfig.issuingCA.key", "KubeAggregatorCAConfig.acceptedCAs"},
	rotation.ServiceAccountKey: {key: "KubeServiceAccountConfig.issuer.privateKey", accepted: "KubeServiceAccountConfig.accepted.publicKeys"},
	rotation.EncryptionKey:     {key: "KubeEtcdEncryptionConfig"},
	rotation.BootstrapToken:    {key: "cluster.token"},
	rotation.TrustdToken:       {key: "machine.token"},
}

// fixedSecrets are those that no rotation can change.
var fixedSecrets = []struct{ key, title string }{
	{"EtcdCAConfig.issuingCA.cert", "etcd CA"},
	{"EtcdCAConfig.issuingCA.key", "etcd CA"},
	{"DiscoveryIdentityConfig.clusterID", "cluster ID"},
	{"DiscoveryIdentityConfig.clusterSecret", "cluster secret"},
}

// trustRules returns the rows of the table of effects for the cluster's secrets.
func trustRules() (rules []rule) {
	for _, fixed := range fixedSecrets {
		differs := otherValue(func(s side) string { return s.secretAt(fixed.key) })
		rules = append(rules, rule{keys: fixed.key, when: differs, breaks: breaksSecrets, source: "secrets/root.go"})
	}
	for _, s := range rotation.Secrets {
		p, rotatable := trustPlaces[s.Name]
		if !rotatable {
			continue
		}
		keys, source := strings.Join(strings.Fields(p.issuer+" "+p.key+" "+p.accepted), " "), "secrets/root.go"
		unsafe := &condition{"it is replaced without an overlap", func(c comparison, _ difference) bool { return c.missingStep(s) != "" }}
		if s.Token {
			unsafe.text = "it changes outside of `cluster rotate`"
		}
		if rules = append(rules, rule{keys: keys, when: unsafe, breaks: breaksSecrets, source: source}); !s.Token {
			distrusts := &condition{"an accepted value goes, or `cluster rotate` is undone", func(c comparison, _ difference) bool { return c.missingStep(s) == "" && c.distrusts(s) }}
			rules = append(rules, rule{keys: keys, when: distrusts, breaks: breaksTrust, source: source})
		}
	}
	return rules
}

// Holdings returns what the config has of the secrets that can be rotated. They must not be logged or stored.
func (c Config) Holdings() (rotation.Holdings, error) {
	s, err := c.effectiveSettings()
	return s.holdings(), err
}

func (c Config) effectiveSettings() (side, error) {
	documents, _ := documentsOf(c.Data()) // Parse has read it
	return effectiveSide(c, tree(documents).parsed(), c.of().facts.hardware)
}

// secretAt returns the text of a fixed secret, however it is wrapped.
func (s side) secretAt(key string) string { return strings.Join(strings.Fields(s.textAt(key)), "") }

func (s side) holdings() rotation.Holdings {
	all := rotation.Holdings{}
	for name := range trustPlaces {
		all[name] = s.held(name)
	}
	return all
}

func (s side) textAt(key string) string {
	if key == "" {
		return ""
	}
	return strings.TrimSpace(scalar(s.first(key)))
}

func (s side) held(name string) (h rotation.Held) {
	if name == rotation.EncryptionKey {
		h.Accepted, _ = s.encryptionKeys()
		h.Issuer = append(h.Accepted, "")[0]
	} else {
		p := trustPlaces[name]
		own := rotation.Value{Crt: s.textAt(p.issuer), Key: s.textAt(p.key)}
		if h.Accepted = []string{rotation.ID(name, own)}; own.Key != "" {
			h.Issuer = h.Accepted[0]
		}
		for key := range strings.FieldsSeq(p.accepted) {
			for _, text := range texts(s.first(key)) {
				h.Accepted = append(h.Accepted, rotation.ID(name, rotation.Value{Crt: text}))
			}
		}
	}
	h.Accepted = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(h.Accepted))), func(id string) bool { return id == "" })
	return h
}

// encryptionKeys returns the IDs of the keys of the first group of resources, the one that encrypts first. rest is all else that
// decides how the API server encrypts. Talos ends the providers of v1alpha1 with identity, and leaves that out of the document
// that it generates from the same secrets, so a final identity does not count.
func (s side) encryptionKeys() (ids []string, rest string) {
	for g, group := range items(s.first("KubeEtcdEncryptionConfig.config.resources")) {
		rest += canonical(find(group, "resources"))
		providers := items(find(group, "providers"))
		for i, provider := range providers {
			switch {
			case i == len(providers)-1 && find(provider, "identity") != nil:
			case g > 0:
				rest += canonical(provider)
			default:
				ids = append(ids, providerKeys(provider)...)
			}
		}
	}
	return ids, rest
}

// providerKeys includes the provider and the name in the ID of a key, because the stored data has them as its prefix.
func providerKeys(provider *yaml.Node) (ids []string) {
	for _, kind := range keysOf(provider) {
		for _, key := range items(find(provider, kind, "keys")) {
			text := scalar(key, "secret")
			if name := scalar(key, "name"); kind != "secretbox" || name != encryptionKeyName {
				text += " " + kind + " " + name
			}
			ids = append(ids, rotation.ID(rotation.EncryptionKey, rotation.Value{Key: text}))
		}
	}
	if ids == nil {
		return []string{rotation.ID(rotation.EncryptionKey, rotation.Value{Key: canonical(provider)})}
	}
	return ids
}

// missingStep says why a node cannot go from its values of a secret to the new ones at once. It is empty if it can.
func (c comparison) missingStep(s rotation.Secret) string {
	before, after, b := c.before.held(s.Name), c.after.held(s.Name), c.bundle()
	switch {
	case c.replacesSilently(s.Name, before, after):
		return "the " + s.Title + " would be replaced"
	case before.Equal(after):
		return ""
	case s.Token && b != nil && b.Rotation.Has(s.Name) && rotation.ID(s.Name, b.Rotation.Other[s.Name]) == before.Issuer && rotation.ID(s.Name, b.Value(s.Name)) == after.Issuer:
		return ""
	case s.Token:
		return "the " + s.Title + " has no overlap, and only a rotation replaces it"
	case after.Issuer != "" && !before.Accepts(after.Issuer), len(before.Without(after)) == len(before.Accepted):
		return fmt.Sprintf("it does not accept the new %s yet, which is the first step of a rotation", s.Title)
	case before.Issuer != "" && (!after.Accepts(before.Issuer) || after.Issuer == ""):
		return fmt.Sprintf("the old %s must stay accepted until the new one issues on every control plane", s.Title)
	}
	return ""
}

// replacesSilently finds the changes that the IDs of a secret do not show, such as another key for the same certificate.
func (c comparison) replacesSilently(name string, before, after rotation.Held) bool {
	if name == rotation.EncryptionKey {
		_, was := c.before.encryptionKeys()
		_, is := c.after.encryptionKeys()
		return was != is
	}
	p := trustPlaces[name]
	differs := func(key string) bool {
		return !slices.Equal(strings.Fields(c.before.textAt(key)), strings.Fields(c.after.textAt(key)))
	}
	return before.Issuer == after.Issuer && differs(p.key) || before.Equal(after) && len(after.Accepted) == 0 && differs(p.issuer)
}

// distrusts reports whether a node stops accepting a value that the bundle has not released, or is taken back to an earlier pass.
// That is how a rotation by talosctl, or by a newer commit, looks to this inventory.
func (c comparison) distrusts(s rotation.Secret) bool {
	before, after, b := c.before.held(s.Name), c.after.held(s.Name), c.bundle()
	if slices.ContainsFunc(before.Without(after), func(id string) bool { return !b.Releases(s.Name, id) }) {
		return true
	}
	if b == nil || !b.Rotation.Has(s.Name) || b.Rotation.Reverted {
		return false
	}
	other := rotation.ID(s.Name, b.Rotation.Other[s.Name])
	return b.Rotation.Pass == rotation.Accept && before.Issuer == other || b.Rotation.Pass == rotation.Use && !before.Accepts(other) && after.Accepts(other)
}

// changesTrust also counts another order of the same CAs, which makes a worker renew its certificate.
func changesTrust(change effective.Change) bool {
	for _, p := range trustPlaces {
		if changesAny([]effective.Change{change}, p.issuer+" "+p.key+" "+p.accepted) {
			return true
		}
	}
	return false
}

// changesWorkerToken reports whether a worker gets another trustd token. The control planes have it by then, so the worker cannot renew
// its certificate until it reboots, and nothing can be tried before.
func (c comparison) changesWorkerToken() bool {
	return !c.after.ControlPlane() && !c.before.held(rotation.TrustdToken).Equal(c.after.held(rotation.TrustdToken))
}

// missingSteps returns the first missingStep, after a colon.
func (c comparison) missingSteps() string {
	for _, s := range rotation.Secrets {
		if _, rotatable := trustPlaces[s.Name]; rotatable && c.missingStep(s) != "" {
			return ": " + c.missingStep(s)
		}
	}
	return ""
}

// OverriddenSecrets names the secrets of the bundle that a patch replaces in the config.
func (c Config) OverriddenSecrets() (names []string, err error) {
	held, err := c.Holdings()
	b := c.sourceBundle()
	if err != nil || b == nil {
		return nil, err
	}
	for _, name := range rotation.Rotatable() {
		h, id := held[name], rotation.ID(name, b.Value(name))
		if len(h.Accepted) > 0 && (!h.Accepts(id) || h.Issuer != "" && h.Issuer != id) {
			names = append(names, name)
		}
	}
	return names, nil
}
