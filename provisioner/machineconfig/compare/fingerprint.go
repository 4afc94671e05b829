package compare

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// fingerprintKey makes fingerprints of values that may be stored (I9).
type fingerprintKey struct {
	// id begins each of them. It is empty in those of earlier releases.
	id string
	// sum is a function, so that formatting a key never prints it.
	sum func(value string) string
}

const keyIDEnd = ":"

func newFingerprintKey(secret string, withID bool) (k fingerprintKey) {
	sum := func(value string) string {
		mac := hmac.New(sha256.New, []byte(secret))
		_, _ = mac.Write([]byte(value)) // a hash never returns an error
		return hex.EncodeToString(mac.Sum(nil)[:16])
	}
	var id string
	if withID {
		id = sum("key ID")[:8] + keyIDEnd
	}
	return fingerprintKey{id, func(value string) string { return id + sum(value) }}
}

// fingerprintKeys are those with which a config recognises stored fingerprints. The first makes new ones.
type fingerprintKeys []fingerprintKey

// fingerprintKeysOf prefers the cluster's secret, which no rotation changes. Earlier releases used the machine's token.
func fingerprintKeysOf(t machineconfig.Tree) (keys fingerprintKeys) {
	if secret := machineconfig.Scalar(t.First("DiscoveryIdentityConfig.clusterSecret", "cluster.secret")); secret != "" {
		keys = append(keys, newFingerprintKey(secret, true))
	}
	token := machineconfig.Scalar(t.First("machine.token"))
	return append(keys, newFingerprintKey(token, true), newFingerprintKey(token, false))
}

func (keys fingerprintKeys) sums(value string) []string {
	all := make([]string, 0, len(keys))
	for _, k := range keys {
		all = append(all, k.sum(value))
	}
	return all
}

// keyIDOf returns the id of the key of a Drift's value.
func keyIDOf(value string) string {
	return strings.TrimLeft(value[:strings.Index(value, keyIDEnd)+1], setsPrefix+removesPrefix)
}

// usedIn returns the keys that some values of a Drift name.
func (keys fingerprintKeys) usedIn(values []string) fingerprintKeys {
	return slices.DeleteFunc(slices.Clone(keys), func(k fingerprintKey) bool {
		return !slices.ContainsFunc(values, func(value string) bool { return keyIDOf(value) == k.id })
	})
}

// hasKeyOf reports whether a value of a Drift was made with one of the config's keys. One without an ID is older than every
// rotation that the bundle records.
func hasKeyOf(c machineconfig.Config, value string, keys fingerprintKeys) bool {
	if id := keyIDOf(value); id != "" {
		return slices.ContainsFunc(keys, func(k fingerprintKey) bool { return k.id == id })
	}
	if c.Of().Recipe == nil {
		return true
	}
	bundle, err := machineconfig.ParseBundle("", c.Of().Recipe.Bundle)
	return err != nil || !slices.ContainsFunc(bundle.Former(), func(r rotation.Retired) bool { return slices.Contains(r.Secrets, rotation.TrustdToken) })
}
