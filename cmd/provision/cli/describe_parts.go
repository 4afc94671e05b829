package cli

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
)

// describeWithParts prints a node, and what its BMC shows of the machine.
func (s *session) describeWithParts(ctx context.Context, d daemonClient, detail api.NodeDetail) error {
	if !s.asJSON { // the BMC takes long, and may fail
		if err := printDetail(s.out, detail); err != nil {
			return err
		}
	}
	parts, err := d.Hardware(ctx, detail.Cluster, detail.Node)
	if err != nil {
		return err
	}
	if s.asJSON {
		return s.printJSON(struct {
			api.NodeDetail
			Hardware bmc.Parts `json:"hardware"`
		}{detail, parts})
	}
	for _, t := range api.PartsTables(parts) {
		if len(t.Rows) == 0 { // it may hide them, or lack a licence for them (I14)
			say(s.out, "\n%s: unknown, because the BMC does not list any.\n", t.Title)
			continue
		}
		if err := printHardware(s.out, t, "the BMC"); err != nil {
			return err
		}
	}
	return nil
}
