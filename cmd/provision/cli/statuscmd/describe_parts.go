package statuscmd

import (
	"context"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
)

// describeParts prints what the BMC of a node shows of the machine. JSON has the node too.
func describeParts(ctx context.Context, o *observer, detail api.NodeDetail) error {
	s := o.s
	need := session.Need{Duty: daemon.Plans, Detached: true, Read: func() error {
		o.readInventory()
		s.Tree = o.tree

		return o.readErr
	}}

	var parts bmc.Parts

	err := s.WithDaemon(ctx, need, func(ctx context.Context, d session.Daemon) (err error) {
		parts, err = d.Hardware(ctx, detail.Cluster, detail.Node)

		return err
	})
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
