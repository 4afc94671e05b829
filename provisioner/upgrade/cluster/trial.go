package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"

	"github.com/talos-provision/provision/internal/cluster/clients"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// previousConfigs are those of a node before its trial. They are secret, and only kept in memory (I9). Talos only shows the
// stored config if it has written one since its boot (controllers/config/acquire.go).
type previousConfigs struct{ active, stored []byte }

func digestOf(config []byte) string {
	sum := sha256.Sum256(config)
	return hex.EncodeToString(sum[:])
}

// read returns the client for a node at an address, and the node's configs.
func (c *nodeConfigs) read(ctx context.Context, name, host string) (admin clients.Talos, active, stored []byte, err error) {
	n, err := c.u.live.Node(name)
	if err != nil {
		return nil, nil, nil, err
	}
	n.IP = host
	admin = c.u.live.Talos(n)
	active, stored, err = admin.Configs(ctx, host)
	return admin, active, stored, err
}

// Remember keeps the configs of a node for Restore, and returns the digest of the active one.
func (c *nodeConfigs) Remember(ctx context.Context, r upgrade.Record) (string, error) {
	_, active, stored, err := c.read(ctx, r.Node, r.Host)
	if err != nil {
		return "", err
	}
	c.previous.Store(r.Node, previousConfigs{active, stored})
	return digestOf(active), nil
}

// Restore returns nil when the node runs the config that the record names as its previous one.
//
// It does not try that config, because the new timer would bring the bad one back. Every other mode stops the timer, up to
// Talos 1.13 even if the config is refused, so nothing is sent but what was active (ApplyConfiguration in v1alpha1_server.go).
func (c *nodeConfigs) Restore(ctx context.Context, r upgrade.Record, host string) error {
	admin, active, stored, err := c.read(ctx, r.Node, host)
	if err != nil {
		return err
	}
	kept, _ := c.previous.Load(r.Node)
	before, known := kept.(previousConfigs)
	if !known {
		before.active = stored
	}
	if digestOf(active) != r.Previous {
		if digestOf(before.active) != r.Previous {
			return errors.New("it does not report its previous config")
		}
		if err := admin.Reconfigure(ctx, host, before.active, talos.ApplyNow, 0); err != nil {
			return err
		}
		stored = before.active
	}
	if before.stored == nil || bytes.Equal(stored, before.stored) {
		return nil
	}
	return admin.Reconfigure(ctx, host, before.stored, talos.ApplyStaged, 0) // somebody had staged it
}
