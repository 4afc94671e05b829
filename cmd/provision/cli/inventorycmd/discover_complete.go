package inventorycmd

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
	"github.com/talos-provision/provision/provisioner/setup/layout"
)

// completion is the part of `inventory discover` that makes new nodes like their siblings.
type completion struct {
	complete        bool
	role, addresses string

	wanted layout.Completion
	drives *sync.Map // the number of disks, by driveKey
}

// driveKey is the same for every spelling of a BMC's address.
func driveKey(address, system string) string {
	return inventory.BMC{Address: address, System: system}.Key()
}

func (c *completion) addFlags(p *pflag.FlagSet) {
	p.BoolVar(&c.complete, "complete", false, "assign the new nodes a role, an address, and the network and install disk of their siblings")
	p.StringVar(&c.role, "role", "", "with --complete: worker or controlplane (default: the role in _defaults.yaml, otherwise worker)")
	p.StringVar(&c.addresses, "addresses", "", "with --complete: the cluster's address range as FIRST-LAST, which is saved (default: addresses in _defaults.yaml)")
}

// prepare checks what can be checked before any BMC is asked.
func (c *completion) prepare(ctx context.Context, s *session.Session, changed func(flag string) bool) error {
	l := layout.New(s.Tree, s.Flags.Cluster, nil)
	text := cmp.Or(c.addresses, l.RecordedPool())
	switch {
	case !c.complete && (changed("role") || changed("addresses")):
		return session.UsageError("--role and --addresses require --complete")
	case !c.complete:
		return nil
	case changed("role") && c.role != layout.Worker && c.role != layout.ControlPlane:
		return session.UsageError("--role %q: specify worker or controlplane", c.role)
	case !slices.ContainsFunc(l.Nodes, func(n *layout.Node) bool { return n.IP != "" }):
		return session.UsageError("no node of %s has an address that --complete could follow: omit the flag, and run %s afterwards", l.Name, advice.ClusterInit.Of(l.Name).Inline())
	case text == "":
		return session.UsageError("the inventory has no address range for %s: pass --addresses FIRST-LAST once, and it is saved", l.Name)
	}
	site, err := s.LayoutSite(ctx, l.Name)
	if err != nil {
		return err
	}
	pool, err := l.ParsePool(text, site)
	if err != nil {
		return session.UsageError("address range %s: %v", text, err)
	}
	c.drives = &sync.Map{}
	c.wanted = layout.Completion{Role: c.role, Pool: pool, Site: site, Unchecked: s.Config.Talos.Delivery == string(install.DeliverByURL)}
	return nil
}

// isNew reports whether a node may be completed. One with a role, an address or a disk of its own may be installed.
func isNew(n inventory.Node) bool {
	return n.Labels[layout.RoleLabel] == "" && n.IP == "" && n.Origin("installDisk").File != n.File
}

// watch returns a client that also counts the disks of a new machine, in the same session.
func (c *completion) watch(n inventory.Node, client *bmc.Client) discovery.BMC {
	if !c.complete || n.File != "" && !isNew(n) {
		return client
	}
	return driveCounter{client, n.BMC.Address, c.drives}
}

type driveCounter struct {
	*bmc.Client
	address string
	drives  *sync.Map
}

func (d driveCounter) Identify(ctx context.Context) (bmc.Identity, error) {
	id, err := d.Client.Identify(ctx)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		parts, _ := d.Hardware(ctx) // many BMCs list no disks either
		d.drives.Store(driveKey(d.address, id.System), len(parts.Disks))
	}
	return id, err
}

// apply adds the values of the new nodes to a report.
func (c *completion) apply(s *session.Session, report *discovery.Report) (err error) {
	var newcomers []*layout.Newcomer
	var proposals []*discovery.Proposal
	for i, p := range report.Proposals {
		listed := p.Action == discovery.Patch || p.Action == discovery.Unchanged
		if p.Action != discovery.Add && (!listed || p.Node.Cluster != s.Flags.Cluster || !isNew(*p.Node) || !p.Node.GeneratesConfig()) {
			continue
		}
		stored, _ := c.drives.Load(driveKey(p.Address, p.Identity.System))
		drives, _ := stored.(int)
		newcomers, proposals = append(newcomers, &layout.Newcomer{File: p.File, Drives: drives}), append(proposals, &report.Proposals[i])
	}
	if report.Changes, err = c.wanted.Complete(s.Config.Inventory, s.Flags.Cluster, report.Changes, newcomers); err != nil {
		return err
	}
	for i, p := range proposals {
		p.Notes = append(p.Notes, newcomers[i].Notes...)
		if p.Action == discovery.Unchanged && slices.ContainsFunc(report.Changes, func(c discovery.Change) bool { return c.File == p.File }) {
			p.Action = discovery.Patch
		}
	}
	return nil
}
