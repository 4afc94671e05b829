package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/provisioner/api"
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
	record, _, err := d.opts.Store.Node(cluster, node)
	if err != nil {
		return nil, err
	}
	host := cmp.Or(record.Address, n.IP)
	if host == "" {
		return nil, api.Unavailable(errors.New("the node's address is not known yet"), "retry when it has booted")
	}
	lines, err := l.controller.KernelLog(ctx, n, host)
	if err != nil {
		return nil, api.Unavailable(fmt.Errorf("read the kernel log of the node: %w", err), "retry when its Talos API responds; in maintenance mode, this needs Talos 1.13 or later")
	}
	return lines, nil
}
