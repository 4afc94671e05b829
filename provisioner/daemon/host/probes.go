package host

import (
	"cmp"
	"context"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/status/probe"
	"github.com/talos-provision/provision/provisioner/talos"
)

// kubeletTimeout is short, because a preview waits for it.
const kubeletTimeout = time.Second

// ProbeSources returns what the daemon's probes reach the machines of a generation with.
func (h *Host) ProbeSources(g source.Generation) probe.Sources {
	accesses := machineconfig.NewAccesses(h.configs(g))
	return probe.Sources{
		Talos: func(n inventory.Node, timeout time.Duration) (probe.Talos, error) {
			access, err := accesses.Of(n)
			if access == nil {
				return nil, err
			}
			return talos.Admin{Access: access, Timeout: timeout}, nil
		},
		Kubelet: func(ctx context.Context, n inventory.Node, host string) string {
			access, err := accesses.Of(n)
			if err != nil {
				return ""
			}

			components, err := talos.Admin{Access: access, Timeout: kubeletTimeout}.Components(ctx, host)
			if err != nil { // it takes the role os:admin, and the node's Node has the version too
				return ""
			}

			return talos.ImageVersion(components[talos.Kubelet].Image)
		},
		BMC:    func(ctx context.Context, n inventory.Node) (probe.BMC, error) { return h.Client(ctx, n) },
		Leases: h.leases(),

		NeedsBackupKey: len(h.BackupConfig().Recipients) > 0,

		Rejections: &cmp.Or(h.opts.BMCs, new(bmc.Pool)).Rejections,
		Password:   h.opts.Password,

		DescribeFiles: func(n inventory.Node, moved api.MovedNode) api.MovedNode { return describeFiles(g, n, moved) },
	}
}
