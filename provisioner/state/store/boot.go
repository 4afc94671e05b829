package store

import (
	"fmt"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
)

// Boot is a machine's last request for a boot script, and the answer. It contains no secret: the
// token of a machine config is removed from Script (I9).
type Boot struct {
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"`
	Time    time.Time `json:"time"`
	Source  string    `json:"source"` // the address that sent the request
	// Facts are what the firmware reported.
	Facts identity.Facts `json:"facts,omitzero"`
	// Arch and Platform use the names of the images and of iPXE: amd64, efi.
	Arch         string `json:"arch,omitempty"`
	Platform     string `json:"platform,omitempty"`
	Manufacturer string `json:"manufacturer,omitempty"`
	Product      string `json:"product,omitempty"`
	// NICs are the MACs of all network cards that iPXE uses.
	NICs []string `json:"nics,omitempty"`
	// Kind is "install" or "local boot", and Reason says why.
	Kind   string `json:"kind"`
	Reason string `json:"reason,omitempty"`
	// Script is the answer without secrets, or "" if the machine got none.
	Script string `json:"script,omitempty"`
}

// RecordBoot replaces the last boot of the node.
func (s *Store) RecordBoot(b Boot) error {
	err := s.db.batch(func(tx writer) error { return putJSON(tx, bucketBoots, nodeKey(b.Cluster, b.Node), b) })
	if err != nil {
		return fmt.Errorf("write the boot of %s/%s to the state %s: %w", b.Cluster, b.Node, s.path, err)
	}
	return nil
}

// Boot returns the last boot of a node, or false if there was none.
func (s *Store) Boot(cluster, node string) (b Boot, found bool, err error) {
	err = s.db.view(func(tx reader) (err error) {
		found, err = getJSON(tx, bucketBoots, nodeKey(cluster, node), &b)
		return err
	})
	if err != nil {
		return Boot{}, false, fmt.Errorf("read the boot of %s/%s from the state %s: %w", cluster, node, s.path, err)
	}
	return b, found, nil
}
