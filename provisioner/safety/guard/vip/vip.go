// Package vip hands the virtual IP of a control plane over to another one.
//
// A control plane resigns through its own member of etcd. Once that is removed or powered off, the address is dead
// until a lease of 60 seconds ends. So the holder must resign first.
package vip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Pause says what follows if a holder goes without a handover.
const Pause = "the Kubernetes API may be unreachable at the VIP for up to a minute"

// Node is the Talos API of a control plane.
type Node interface {
	VIPs(ctx context.Context, host string) ([]talos.VIP, error)
	ResignVIPs(ctx context.Context, host string) error
}

// Held reports whether a node holds one of its VIPs.
func Held(vips []talos.VIP) bool {
	return slices.ContainsFunc(vips, func(v talos.VIP) bool { return v.Held })
}

// Move makes a node resign the VIPs that it holds, and waits until it has dropped them.
func Move(ctx context.Context, node Node, host string, timeout, poll time.Duration) error {
	vips, err := node.VIPs(ctx, host)
	if err != nil || !Held(vips) {
		return err
	}
	if err := node.ResignVIPs(ctx, host); err != nil {
		return err
	}
	return guard.Retry(ctx, time.Now().Add(timeout), poll, func() error {
		if vips, err = node.VIPs(ctx, host); err == nil && !Held(vips) {
			return nil
		}
		return fmt.Errorf("after %v: %w", timeout.Round(time.Second), cmp.Or(err, errors.New("it still holds the VIP")))
	})
}
