package store

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
)

// Unknown is a machine that asked for a boot script and belongs to no node, or to several.
type Unknown struct {
	// Seen is the time of its last request, and Times is the number of requests.
	Seen   time.Time      `json:"seen"`
	Times  int            `json:"times"`
	Source string         `json:"source"`
	Facts  identity.Facts `json:"facts"`
	// Arch and Platform use the names of the images and of iPXE: amd64, efi.
	Arch         string `json:"arch,omitempty"`
	Platform     string `json:"platform,omitempty"`
	Manufacturer string `json:"manufacturer,omitempty"`
	Product      string `json:"product,omitempty"`
	Asset        string `json:"asset,omitempty"`
	// NICs are the MACs of all network cards that iPXE uses, including those in Facts.
	NICs []string `json:"nics,omitempty"`
	// Reason says why the machine belongs to no node.
	Reason string `json:"reason"`
}

// maxUnknown limits how much machines in the boot network can add to the state.
const maxUnknown = 1000

// RecordUnknown stores the request of a machine. If there are a thousand of them, new ones are not
// stored, because every machine can reach the boot network.
func (s *Store) RecordUnknown(m Unknown) error {
	key := unknownKey(m.Facts)
	err := s.db.batch(func(tx writer) error {
		var known Unknown
		found, err := getJSON(tx, bucketUnknown, key, &known)
		if err != nil {
			return err
		}
		if !found {
			// They are never removed, so the count only grows.
			count := 0
			if _, err := getJSON(tx, bucketMeta, []byte(keyUnknown), &count); err != nil || count >= maxUnknown {
				return err
			}
			if err := putJSON(tx, bucketMeta, []byte(keyUnknown), count+1); err != nil {
				return err
			}
		}
		seen := m
		seen.Times = known.Times + 1
		return putJSON(tx, bucketUnknown, key, seen)
	})
	if err != nil {
		return fmt.Errorf("write an unknown machine to the state %s: %w", s.path, err)
	}
	return nil
}

// UnknownMachines returns all unknown machines.
func (s *Store) UnknownMachines() ([]Unknown, error) {
	machines, err := listJSON[Unknown](s.db, bucketUnknown, nil)
	if err != nil {
		return nil, fmt.Errorf("read the unknown machines of the state %s: %w", s.path, err)
	}
	return machines, nil
}

// unknownKey uses all values that a machine reported, because none of them is trusted.
func unknownKey(f identity.Facts) []byte {
	key, err := json.Marshal(f)
	if err != nil {
		return []byte("{}") // this cannot fail, because facts only contain strings
	}
	return key
}
