package daemon

import (
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
)

// KernelLog reads the newest lines of the kernel log from a node.
func (d *Daemon) KernelLog(ctx context.Context, cluster, node string) ([]string, error) {
	l, err := d.leadership.leader()
	if err != nil {
		return nil, err
	}
	n, err := d.inventory.findNode(cluster, node)
	if err != nil {
		return nil, err
	}
	lines, err := l.controller.KernelLog(ctx, n)
	if errors.Is(err, install.ErrNoAddress) {
		return nil, api.Unavailable(err, "retry when it has booted")
	}
	if err != nil {
		return nil, api.Unavailable(fmt.Errorf("read the kernel log of the node: %w", err), "retry when its Talos API responds; in maintenance mode, this needs Talos 1.13 or later")
	}
	return lines, nil
}
