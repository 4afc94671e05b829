package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// BundleOf returns the secrets bundle of a cluster, or nil if the inventory names none.
func BundleOf(c *live.Cluster) (*rotation.Bundle, error) {
	for _, n := range c.Nodes() {
		if n.SecretsBundle != "" {
			return machineconfig.Source{Inventory: c.Inventory}.Bundle(n)
		}
	}
	return nil, nil
}

// TakenAt returns the time in the name of a snapshot, wherever it was copied to, or the zero time.
func TakenAt(location string) time.Time {
	s, _ := parseName(path.Base(location))
	return s.Taken
}

// checkFormerCA is CheckOwner for a snapshot with none of the CAs that a control plane accepts.
//
// The bundle may have retired its CA. After a rotation that the bundle does not record, the snapshot needs the cluster's ID in
// its name, and Secrets under a key of the cluster. The ID alone is no proof: a file can be renamed, and a cluster that has only a
// talosconfig keeps its record when it is created anew on the same machines.
func checkFormerCA(ctx context.Context, cluster *live.Cluster, location string, c etcdsnapshot.Contents, node string, accepted []byte) error {
	owner, err := OwnerOf(cluster)()
	if err != nil {
		return err
	}
	named, _ := parseName(path.Base(location))
	ownership := owner.classify(Snapshot{clusterID: named.clusterID}) // a cluster may be restored on other machines
	bundle, unread := BundleOf(cluster)
	if ownership != Foreign && hasRetiredCA(bundle, c, accepted) { // another cluster may have begun with the same secrets
		return nil
	}
	if ownership == Own {
		keys, err := encryptionKeys(ctx, cluster)
		if c.Secrets.Decrypt(keys...).Newest {
			return nil
		}
		unread = errors.Join(unread, err)
	}
	err = fmt.Errorf("%w: its Kubernetes CA is not one that %s accepts", ErrForeign, node)
	if unread != nil {
		return fmt.Errorf("%w, and it cannot be checked for an earlier one: %v", err, unread) //nolint:errorlint // it is only a detail
	}
	return err
}

// hasRetiredCA trusts only a bundle that also has a CA of the running cluster.
func hasRetiredCA(bundle *rotation.Bundle, c etcdsnapshot.Contents, accepted []byte) bool {
	if bundle == nil {
		return false
	}
	known := bundle.Value(rotation.KubernetesCA).Crt
	for _, r := range bundle.Former() {
		known += r.KubernetesCA
	}
	return c.HasCA([]byte(known)) && etcdsnapshot.Overlap([]byte(known), accepted)
}

// ErrKeyDropped is wrapped if the API server could not read the Secrets in a snapshot.
var ErrKeyDropped = errors.New("its Secrets need an encryption key that the cluster no longer has")

// CheckKeys tries the encryption keys of a control plane on a snapshot, if the cluster has ever rotated them. doubtful counts the
// Secrets that they cannot read in a snapshot that may be later than the rotation. Those may have been deleted before it.
func CheckKeys(ctx context.Context, cluster *live.Cluster, location string, c etcdsnapshot.Contents) (doubtful int, _ error) {
	bundle, _ := BundleOf(cluster) // a restore needs only a talosconfig, and says what it could not check
	var rotated bool
	var dropped time.Time
	for _, r := range bundle.Former() {
		if slices.Contains(r.Secrets, rotation.EncryptionKey) {
			if rotated = true; r.EncryptionKey == "" && !r.Reverted {
				dropped = r.Time
			}
		}
	}
	if !rotated {
		return 0, nil
	}
	keys, err := encryptionKeys(ctx, cluster)
	if err != nil {
		return 0, err
	}
	d, taken := c.Secrets.Decrypt(keys...), TakenAt(location)
	switch {
	case d.Unreadable == 0 && d.Readable > 0:
		return 0, nil
	case d.Unreadable > 0 && !d.Newest:
		return 0, ErrKeyDropped
	case taken.IsZero():
		return d.Unreadable, nil
	case taken.Before(dropped): // the Secrets were being rewritten
		return 0, ErrKeyDropped
	}
	return 0, nil
}

// encryptionKeys returns the secretbox keys of the first control plane that responds. They are SECRET.
func encryptionKeys(ctx context.Context, cluster *live.Cluster) ([]string, error) {
	failures := []error{errors.New("no control plane reports the cluster's encryption keys")}
	for _, n := range cluster.LikelyControlPlanes() {
		config, _, err := cluster.Talos(n).Configs(ctx, n.IP)
		if err == nil {
			return secretboxKeys(config), nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", n.Name, err))
	}
	return nil, errors.Join(failures...)
}

// secretboxKeys reads v1alpha1 and KubeEtcdEncryptionConfig.
func secretboxKeys(config []byte) (keys []string) {
	type provider struct {
		Secretbox struct{ Keys []struct{ Secret string } }
	}
	for document := range input.Documents(config) {
		var d struct {
			Cluster struct {
				Key string `yaml:"secretboxEncryptionSecret"`
			}
			Config struct {
				Resources []struct{ Providers []provider }
			}
		}
		if document.Root == nil || document.Root.Decode(&d) != nil { // other kinds have other types under these names
			continue
		}
		keys = append(keys, d.Cluster.Key)
		for _, resource := range d.Config.Resources {
			for _, p := range resource.Providers {
				for _, key := range p.Secretbox.Keys {
					keys = append(keys, key.Secret)
				}
			}
		}
	}
	return keys
}
