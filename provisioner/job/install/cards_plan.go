package install

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// judgeNICs compares the config that a node is to get with what is known about the NICs of its machine (I12).
func (pl *planner) judgeNICs(ctx context.Context, p PlanNode, m *observation.Machine) PlanNode {
	if !p.getsConfig() || !p.Until.Installs() {
		return p
	}
	links, err := pl.readLinks(ctx, m)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("its NICs cannot be checked in advance: %v", err))
	}
	if len(links) == 0 {
		return p.judgeUnseenNICs(m)
	}
	fit, err := pl.env.fitConfig(ctx, p.node, p.config, seenNICs{m.Host, m.Record.BootMAC, links})
	if err != nil {
		return p.refuseNICs(err, cardsHint)
	}
	p.Warnings = append(p.Warnings, fit.warnings...)
	if p.Action == api.ActionConfigure && bootedWithoutBond(p.node, m.Probe.Cmdline) {
		return p.decide(api.ActionInstall, "in maintenance mode at "+p.host+" without its bond; boots again, because that address would stay on a single NIC")
	}
	return p
}

// bootedWithoutBond reports whether a command line has a static address, but not the bond that the node's next one has. Talos
// keeps the address and the default route of ip= on a NIC that joins a bond, where they can keep it from pulling its installer.
func bootedWithoutBond(n inventory.Node, cmdline string) bool {
	w, _ := n.Network() // the inventory reports an error
	if w.Bond == nil || !takesArguments(n) {
		return false
	}
	args := strings.Fields(cmdline)
	isStatic := func(arg string) bool { return strings.HasPrefix(arg, "ip=") && !strings.HasSuffix(arg, "dhcp") }
	isBond := func(arg string) bool { return strings.HasPrefix(arg, "bond=") }
	return slices.ContainsFunc(args, isStatic) && !slices.ContainsFunc(args, isBond)
}

// readLinks returns none for a machine whose Talos does not answer.
func (pl *planner) readLinks(ctx context.Context, m *observation.Machine) ([]talos.Link, error) {
	cabled := slices.DeleteFunc(slices.Clone(m.Probe.Links), func(l talos.Link) bool { return !l.Physical || !l.Carrier })
	switch {
	case m.System == observation.Configured:
		return pl.env.adminOf(m.Node).Links(ctx, m.Host)
	case m.System != observation.Maintenance:
		return nil, nil
	case len(cabled) == 1: // a probe lacks the addresses, which only matter between several NICs
		return m.Probe.Links, nil
	}
	return pl.env.opts.Prober.Links(ctx, m.Host)
}

func (p PlanNode) refuseNICs(err error, hint string) PlanNode {
	p.Warnings = nil // they are about work that is not done
	if p.Reinstall {
		return p.refuseConfig(held(api.CauseMachineConfig, "it was not wiped, because it could not be installed afterwards: %w", err), hint)
	}
	return p.refuseConfig(failed(api.CauseMachineConfig, "nothing was written: %w", err), hint)
}

const macsHint = "fix interface or bond.members in the inventory, or the links of the machine config; if the machine does have that NIC, list all its MACs in macs"

// judgeUnseenNICs goes by the BMC and the state. Their knowledge may be incomplete or old, so it only holds a wipe, which
// comes before the run can see the NICs.
func (p PlanNode) judgeUnseenNICs(m *observation.Machine) PlanNode {
	macs, recorded := recallNICs(m)
	if len(macs) == 0 {
		return p
	}
	booting := bootCard(p.node, m.Record.BootMAC, "", recorded)
	if !slices.Contains(macs, booting) { // the NIC that booted last is gone, and the config will follow the next one
		booting = macs[0]
	}
	config, err := p.config.BootedFrom(booting)
	if err == nil {
		err = config.CheckMACs(p.node.IP, macs)
	}
	switch {
	case err != nil && p.Reinstall:
		return p.refuseNICs(err, macsHint)
	case len(recorded) == 0:
		return p
	}
	warnings, err := config.CheckLinks(p.node.IP, recorded)
	if err != nil {
		warnings = append(warnings, strings.Join(strings.Fields(err.Error()), " "))
	}
	for _, warning := range warnings {
		p.Warnings = append(p.Warnings, "with the NICs that it last reported, "+warning)
	}
	return p
}

// recallNICs returns the MACs that a machine is known to have, and its NICs as the state has them. Many BMCs list only the
// onboard NICs, so the inventory and the state add theirs. A list that shares no MAC with those before it is of a former mainboard.
func recallNICs(m *observation.Machine) (macs []string, recorded []talos.Link) {
	add := func(list []string) bool {
		isKnown := func(mac string) bool { return slices.Contains(macs, identity.NormalizeMAC(mac)) }
		if len(macs) > 0 && !slices.ContainsFunc(list, isKnown) {
			return false
		}
		for _, mac := range list {
			if !isKnown(mac) {
				macs = append(macs, identity.NormalizeMAC(mac))
			}
		}
		return true
	}
	add(m.BMC.Facts.MACs)
	add(m.Node.MACs)
	if m.Record.Hardware == nil {
		return macs, nil
	}
	reported := make([]string, 0, len(m.Record.Hardware.Cards))
	for _, card := range m.Record.Hardware.Cards {
		reported = append(reported, card.MAC)
		recorded = append(recorded, talos.Link{Name: card.Name, MAC: card.MAC, Carrier: card.Carrier, Driver: card.Driver, Physical: true})
	}
	sameBoard := add(reported)
	if !sameBoard {
		return macs, nil
	}
	return macs, recorded
}
