package drift

import (
	"context"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// inspector is a Reader that can ask a node for its hostname.
type inspector interface {
	Inspect(ctx context.Context, host string) talos.Running
}

// unstatedHostname returns the hostname of a node whose config has none, if the wanted one would pin a name. Otherwise,
// and if the node does not tell, it returns "".
func (d Node) unstatedHostname(ctx context.Context, r Reader, host string) string {
	node, able := r.(inspector)
	if !able || d.Active.Hostname() != "" || d.Whole.Hostname() == "" || !slices.Contains(d.Breaks(), machineconfig.BreaksHostname) {
		return ""
	}
	running := node.Inspect(ctx, host)
	return strings.TrimSuffix(running.Hostname+"."+running.Domain, ".")
}
