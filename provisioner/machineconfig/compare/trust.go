package compare

import (
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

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
		differs := otherValue(func(s machineconfig.Side) string { return secretAt(s, fixed.key) })
		rules = append(rules, rule{keys: fixed.key, when: differs, breaks: breaksSecrets, source: "secrets/root.go"})
	}
	for _, s := range rotation.Secrets {
		p, rotatable := machineconfig.TrustPlaces[s.Name]
		if !rotatable {
			continue
		}
		keys, source := strings.Join(strings.Fields(p.Issuer+" "+p.Key+" "+p.Accepted), " "), "secrets/root.go"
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

// secretAt returns the text of a fixed secret, however it is wrapped.
func secretAt(s machineconfig.Side, key string) string {
	return strings.Join(strings.Fields(s.TextAt(key)), "")
}

// missingStep says why a node cannot go from its values of a secret to the new ones at once. It is empty if it can.
func (c comparison) missingStep(s rotation.Secret) string {
	before, after, b := c.before.Held(s.Name), c.after.Held(s.Name), c.bundle()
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
		_, was := c.before.EncryptionKeys()
		_, is := c.after.EncryptionKeys()
		return was != is
	}
	p := machineconfig.TrustPlaces[name]
	differs := func(key string) bool {
		return !slices.Equal(strings.Fields(c.before.TextAt(key)), strings.Fields(c.after.TextAt(key)))
	}
	return before.Issuer == after.Issuer && differs(p.Key) || before.Equal(after) && len(after.Accepted) == 0 && differs(p.Issuer)
}

// distrusts reports whether a node stops accepting a value that the bundle has not released, or is taken back to an earlier pass.
// That is how a rotation by talosctl, or by a newer commit, looks to this inventory.
func (c comparison) distrusts(s rotation.Secret) bool {
	before, after, b := c.before.Held(s.Name), c.after.Held(s.Name), c.bundle()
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
	for _, p := range machineconfig.TrustPlaces {
		if changesAny([]effective.Change{change}, p.Issuer+" "+p.Key+" "+p.Accepted) {
			return true
		}
	}
	return false
}

// changesWorkerToken reports whether a worker gets another trustd token. The control planes have it by then, so the worker cannot renew
// its certificate until it reboots, and nothing can be tried before.
func (c comparison) changesWorkerToken() bool {
	return !c.after.ControlPlane() && !c.before.Held(rotation.TrustdToken).Equal(c.after.Held(rotation.TrustdToken))
}

// missingSteps returns the first missingStep, after a colon.
func (c comparison) missingSteps() string {
	for _, s := range rotation.Secrets {
		if _, rotatable := machineconfig.TrustPlaces[s.Name]; rotatable && c.missingStep(s) != "" {
			return ": " + c.missingStep(s)
		}
	}
	return ""
}

// OverriddenSecrets names the secrets of the bundle that a patch replaces in the config.
func OverriddenSecrets(c machineconfig.Config) (names []string, err error) {
	held, err := c.Holdings()
	b := c.SourceBundle()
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
