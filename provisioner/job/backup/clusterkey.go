package backup

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// ErrNoKey means that the inventory has nothing from which the key of a cluster's snapshots could be derived.
var ErrNoKey = errors.New("no machine config of the cluster has the private key of its etcd CA, from which the key of its snapshots is derived")

// DeriveKeys returns the keys of the first control plane that has any. The first key encrypts, and all of them decrypt. They
// come from the etcd CA, because its holder can read etcd anyway, and because no rotation changes it.
func DeriveKeys(configs machineconfig.Source, nodes []inventory.Node) ([]*agekeys.Derived, error) {
	var unreadable error

	for _, n := range nodes {
		keys, err := deriveKeysOf(configs, n)
		if len(keys) > 0 {
			return keys, nil
		}

		unreadable = cmp.Or(unreadable, err)
	}

	if unreadable != nil {
		return nil, fmt.Errorf("derive the key of the snapshots from the etcd CA: %w", unreadable)
	}

	return nil, ErrNoKey
}

// deriveKeysOf has the key of the bundle after that of the config, so that a broken patch stops neither a backup nor a restore.
func deriveKeysOf(configs machineconfig.Source, n inventory.Node) (keys []*agekeys.Derived, _ error) {
	config, isRead, errConfig := configs.Read(n)
	if isRead && !config.ControlPlane() {
		return nil, nil
	}

	var ofConfig, ofBundle string
	if isRead {
		ofConfig, errConfig = config.EtcdCAKey()
	}

	bundle, errBundle := configs.Bundle(n)
	if bundle != nil {
		ofBundle = bundle.Value(rotation.EtcdCA).Key
	}

	failure := cmp.Or(errConfig, errBundle)

	for _, caKey := range []string{ofConfig, ofBundle} {
		if caKey == "" {
			continue
		}

		if key, err := agekeys.Derive([]byte(caKey)); err != nil {
			failure = cmp.Or(failure, err)
		} else {
			keys = append(keys, key)
		}
	}

	return keys, failure
}

func deriveKeysFor(c *live.Cluster) ([]*agekeys.Derived, error) {
	return DeriveKeys(machineconfig.Source{Inventory: c.Inventory}, c.Nodes())
}

// NewKeyring returns the identities of a request, with the derived keys of a cluster. Those also open the snapshots from before
// backup.recipients was set.
func NewKeyring(c *live.Cluster, identities string) *agekeys.Keyring {
	derived, err := deriveKeysFor(c)

	keys := agekeys.NewKeyring(identities)
	keys.Add(derived...)

	if err != nil && !errors.Is(err, ErrNoKey) { // it only matters if the snapshot needs that key
		keys.Lack(err)
	}

	return keys
}
