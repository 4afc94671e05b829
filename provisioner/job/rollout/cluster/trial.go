package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"time"

	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/talos"
)

// previousConfigs are those of a node before its trial. They are secret, and only kept in memory (I9). Talos only shows the
// stored config if it has written one since its boot (controllers/config/acquire.go).
type previousConfigs struct{ active, stored []byte }

func digestOf(config []byte) string {
	sum := sha256.Sum256(config)
	return hex.EncodeToString(sum[:])
}

// read returns the client for a node at an address, and the node's configs.
func (c *nodeConfigs) read(ctx context.Context, name, host string) (admin live.Talos, active, stored []byte, err error) {
	n, err := c.u.Live.Node(name)
	if err != nil {
		return nil, nil, nil, err
	}
	n.IP = host
	admin = c.u.Live.Talos(n)
	active, stored, err = admin.Configs(ctx, host)
	return admin, active, stored, err
}

// Remember keeps the configs of a node for Restore, and returns the digest of the active one.
func (c *nodeConfigs) Remember(ctx context.Context, r rollout.Record) (string, error) {
	_, active, stored, err := c.read(ctx, r.Node, r.Host)
	if err != nil {
		return "", err
	}
	c.previous.Store(r.Node, previousConfigs{active, stored})
	return digestOf(active), nil
}

// resetMTUs returns an error once it has sent the reset, so that Talos has the time until the next call to carry that out. It uses
// try mode, because the reset still has the other keys that have failed, and must not be stored.
func resetMTUs(ctx context.Context, admin live.Talos, host string, active, previous []byte) error {
	const longest = 10 * time.Minute

	reset := compareTexts(active, previous).MTUReset.Data()
	if reset == nil {
		return nil
	}

	return cmp.Or(admin.Reconfigure(ctx, host, reset, talos.ApplyTry, longest), errors.New("its MTU is being set back"))
}

// compareTexts returns no drift for a config that cannot be read, which must not keep a node from its rollback.
func compareTexts(from, to []byte) compare.Drift {
	running, errRunning := machineconfig.Parse(from)
	wanted, errWanted := machineconfig.Parse(to)

	if errRunning != nil || errWanted != nil {
		return compare.Drift{}
	}

	d, _ := compare.Configs(running, wanted)

	return d
}

// ListKeptKeys returns the keys of a node's trial that need no reboot to come, and one to go.
func (c *nodeConfigs) ListKeptKeys(node string) (paths []string) {
	stored, _ := c.previous.Load(node)

	before, known := stored.(previousConfigs)
	if !known {
		return nil
	}

	wanted, _ := c.wanted[node]() // its trial has read it
	tried := compareTexts(before.active, wanted.Data()).Live

	for _, key := range compareTexts(tried.Data(), before.active).Keys {
		if key.Reboot {
			paths = append(paths, key.Path)
		}
	}

	return paths
}

// findPrevious returns the config from before the trial of an earlier process. A node that has stored none since its boot does
// not report it, but after a revert the inventory may have the same text.
func (c *nodeConfigs) findPrevious(r rollout.Record, active, stored []byte) []byte {
	if digestOf(stored) == r.Previous || c.wanted[r.Node] == nil {
		return stored
	}

	wanted, _ := c.wanted[r.Node]() // the caller compares the digest

	return compareTexts(active, wanted.Data()).Whole.Data()
}

// Restore returns nil when the node runs the config that the record names as its previous one.
//
// It does not try that config, because the new timer would bring the bad one back. Every other mode stops the timer, up to
// Talos 1.13 even if the config is refused, so nothing is sent but what was active (ApplyConfiguration in v1alpha1_server.go).
func (c *nodeConfigs) Restore(ctx context.Context, r rollout.Record, host string) error {
	admin, active, stored, err := c.read(ctx, r.Node, host)
	if err != nil {
		return err
	}
	kept, _ := c.previous.Load(r.Node)
	before, known := kept.(previousConfigs)
	if !known {
		before.active = c.findPrevious(r, active, stored)
	}
	if digestOf(active) != r.Previous {
		if digestOf(before.active) != r.Previous {
			return errors.New("it does not report its previous config")
		}
		if err := resetMTUs(ctx, admin, host, active, before.active); err != nil {
			return err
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
