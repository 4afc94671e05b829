package rotation

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/siderolabs/crypto/x509"
)

// ID identifies a value of a secret, however it is spelled. A certificate or a public key alone has the ID of its pair. It is
// empty if the value cannot be read. The ID of a token must not be logged or stored.
func ID(name string, v Value) string {
	identifying := []byte(v.Key)
	switch name {
	case ServiceAccountKey:
		if v.Key != "" {
			v.Crt = publicKeyOf(v.Key)
		}
		fallthrough
	case TalosCA, KubernetesCA, AggregatorCA, EtcdCA:
		block, _ := pem.Decode([]byte(strings.TrimSpace(v.Crt)))
		if block == nil {
			return ""
		}
		identifying = block.Bytes
	}
	if len(identifying) == 0 {
		return ""
	}
	sum := sha256.Sum256(identifying)
	return hex.EncodeToString(sum[:])
}

// publicKeyOf returns "" for a text that is no private key.
func publicKeyOf(private string) string {
	key, err := (&x509.PEMEncodedKey{Key: []byte(private)}).GetKey()
	if err != nil {
		return ""
	}
	return string(key.GetPublicKeyPEM())
}

// Accepted returns what a node accepts at this stage besides the value that issues: certificates and public keys in PEM, or
// encryption keys.
//
// A worker drops the old Kubernetes CA a pass early, when the control planes have switched. Talos only then replaces its kubelet's
// client certificate (controllers/k8s/kubelet_service.go), which the API servers refuse from the last pass on.
func (b *Bundle) Accepted(name string, controlPlane bool) (values []string) {
	state := b.Rotation
	switch {
	case name == EncryptionKey && controlPlane:
		return b.readOnlyKeys()
	case !state.Has(name), state.Pass == Drop:
	case name == ServiceAccountKey && controlPlane:
		values = append(values, publicKeyOf(state.Other[name].Key))
	case name == TalosCA, name == KubernetesCA && (controlPlane || state.Pass == Accept), name == AggregatorCA && controlPlane:
		values = append(values, state.Other[name].Crt)
	}
	return values
}

// readOnlyKeys returns the encryption keys that only decrypt, the newest first.
func (b *Bundle) readOnlyKeys() (keys []string) {
	if b.Rotation.Has(RetiredKeys) && b.Rotation.Pass == Drop {
		return nil
	}
	for _, r := range slices.Backward(b.Former()) {
		if r.EncryptionKey != "" {
			keys = append(keys, r.EncryptionKey)
		}
	}
	return keys
}

// Releases reports whether the bundle lets a node stop accepting the value with an ID. b may be nil.
func (b *Bundle) Releases(name, id string) bool {
	if b == nil {
		return false
	}
	if state := b.Rotation; state.Has(name) && state.Pass != Accept && ID(name, state.Other[name]) == id {
		return true
	}
	return slices.ContainsFunc(b.Retired, func(r Retired) bool {
		if name == EncryptionKey {
			return b.Rotation.Has(RetiredKeys) && ID(name, Value{Key: r.EncryptionKey}) == id
		}
		public := map[string]string{TalosCA: r.TalosCA, KubernetesCA: r.KubernetesCA, AggregatorCA: r.AggregatorCA, ServiceAccountKey: r.ServiceAccountKey}
		return ID(name, Value{Crt: public[name]}) == id
	})
}

// Held is what the config of a node has of one secret, as IDs.
type Held struct {
	// Issuer is the value that signs or encrypts, or the token. A worker has none for a CA.
	Issuer string
	// Accepted includes the issuer, and is sorted.
	Accepted []string
}

// Accepts reports whether the node accepts a value.
func (h Held) Accepts(id string) bool { return slices.Contains(h.Accepted, id) }

// Equal reports whether two configs have the same of a secret.
func (h Held) Equal(other Held) bool {
	return h.Issuer == other.Issuer && slices.Equal(h.Accepted, other.Accepted)
}

// Without returns the values that h accepts and other does not.
func (h Held) Without(other Held) []string {
	return slices.DeleteFunc(slices.Clone(h.Accepted), other.Accepts)
}

// Holdings has what a node holds of each secret that can be rotated, by name.
type Holdings map[string]Held
