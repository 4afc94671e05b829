package statuscmd

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
)

// describeWithParts prints a node, and what its BMC shows of the machine.
func describeWithParts(ctx context.Context, s *session.Session, d session.Daemon, detail api.NodeDetail) error {
	if !s.AsJSON { // the BMC takes long, and may fail
		if err := printDetail(s.Out, detail); err != nil {
			return err
		}
	}
	parts, err := d.Hardware(ctx, detail.Cluster, detail.Node)
	if err != nil {
		return err
	}
	if s.AsJSON {
		return s.PrintJSON(struct {
			api.NodeDetail
			Hardware bmc.Parts `json:"hardware"`
		}{detail, parts})
	}
	for _, t := range api.PartsTables(parts) {
		if len(t.Rows) == 0 { // it may hide them, or lack a licence for them (I14)
			session.Say(s.Out, "\n%s: unknown, because the BMC does not list any.\n", t.Title)
			continue
		}
		if err := printHardware(s.Out, t, "the BMC"); err != nil {
			return err
		}
	}
	return nil
}
