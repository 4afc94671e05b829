package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/talos"
)

// A control plane resigns its virtual IP through its own member of etcd. Once that is removed or powered off, the address is
// dead until a lease of 60 seconds ends. So the holder must resign first.

// VIPPause says what follows if a holder goes without a handover.
const VIPPause = "the Kubernetes API may be unreachable at the VIP for up to a minute"

// VIPNode is the Talos API of a control plane.
type VIPNode interface {
	VIPs(ctx context.Context, host string) ([]talos.VIP, error)
	ResignVIPs(ctx context.Context, host string) error
}

// HoldsVIP reports whether a node holds one of its VIPs.
func HoldsVIP(vips []talos.VIP) bool {
	return slices.ContainsFunc(vips, func(v talos.VIP) bool { return v.Held })
}

// MoveVIP makes a node resign the VIPs that it holds, and waits until it has dropped them.
func MoveVIP(ctx context.Context, node VIPNode, host string, timeout, poll time.Duration) error {
	vips, err := node.VIPs(ctx, host)
	if err != nil || !HoldsVIP(vips) {
		return err
	}
	if err := node.ResignVIPs(ctx, host); err != nil {
		return err
	}
	return Retry(ctx, time.Now().Add(timeout), poll, func() error {
		if vips, err = node.VIPs(ctx, host); err == nil && !HoldsVIP(vips) {
			return nil
		}
		return fmt.Errorf("after %v: %w", timeout.Round(time.Second), cmp.Or(err, errors.New("it still holds the VIP")))
	})
}
