package install

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/httpboot"
)

const cardsHint = "fix interface or bond.members in the inventory, or the links of the machine config, using the list above; if a NIC has no carrier, check its cable"

// argsFor returns the kernel arguments for the card that asks for the install script, and notes
// that card.
func (n *node) argsFor(r httpboot.Request) (string, error) {
	if len(r.Facts.MACs) > 0 && !r.Head && !r.Firmware { // the MAC in a firmware's URL may be one that we chose
		n.trace.noteBootMAC(r.Facts.MACs[0])
	}
	if w, _ := n.Network(); !w.NeedsBootCard() {
		return n.args, nil
	}
	booted := n.BootedFrom(n.bootMAC())
	if n.bootedOver {
		booted.IP = "" // the config on its disk has the network, and may use another card or a bond
	}
	return booted.BootCommandLine()
}

// bootMAC returns the MAC of the card that booted last, in any run, or "".
func (n *node) bootMAC() string {
	return cmp.Or(n.trace.findBootMAC(), n.snapshot().BootMAC)
}

// configToSend returns the machine config for the card that booted.
func (n *node) configToSend() (machineconfig.Config, error) {
	config, err := n.config.BootedFrom(n.bootMAC())
	if err != nil {
		return config, failed(api.CauseMachineConfig, "%w", err)
	}
	return config, nil
}

// checkArgs returns a failure if a script cannot carry the command line with what a run adds to it.
func (pl *planner) checkArgs(p PlanNode) *Failure {
	// Every MAC and every token takes the same room.
	args, err := p.node.BootedFrom("02:00:00:00:00:01").BootCommandLine()
	var added string
	switch {
	case pl.env.fetchesConfig(p.node, p.Until): // it is longer than wipeArg, and no boot has both
		added = httpboot.ConfigArg + httpboot.ConfigURL(pl.env.opts.BootURL, rand.Text())
	case p.Reinstall:
		added = wipeArg
	}
	if !p.Reinstall {
		args = commandline.Halting(args)
	}
	if err == nil {
		_, err = commandline.InScript(withoutKexec(args, pl.env.opts.Kexec) + " " + added)
	}
	if err != nil {
		return failed(api.CauseArguments, "%w", err)
	}
	return nil
}

// checkCards compares the machine config with the links of the node in maintenance. It returns the
// config for the card that booted.
func (cf *configuration) checkCards(ctx context.Context, host string) (config machineconfig.Config, warnings []string, err error) {
	n := cf.node

	links, err := n.env.opts.Prober.Links(ctx, host)
	if err != nil {
		return config, nil, failed(api.CauseTalos, "read the links of the machine at %s: %w", host, err)
	}
	seen := seenNICs{host, n.bootMAC(), links}
	fit, err := n.env.fitConfig(ctx, n.Node, n.config, seen)
	if _, lacksEndpoint := errors.AsType[*machineconfig.EndpointError](err); lacksEndpoint {
		if err := cf.awaitControlPlaneBoots(ctx); err != nil {
			return config, nil, err
		}
		fit, err = n.env.fitConfig(ctx, n.Node, n.config, seen)
	}
	if err != nil {
		return config, nil, &Failure{Cause: api.CauseMachineConfig, Err: fmt.Errorf("%s: %w", n.diskNote(), err), Hint: cardsHint}
	}
	n.trace.noteBootMAC(fit.bootMAC)
	n.amend(func(r *store.Node) { r.Warnings = fit.warnings })
	return fit.config, fit.warnings, nil
}

// seenNICs is what the Talos at host has reported. bootMAC is the card that last asked for a script, if any did.
type seenNICs struct {
	host, bootMAC string
	links         []talos.Link
}

// fittedConfig is a machine config for the card that booted.
type fittedConfig struct {
	config   machineconfig.Config
	bootMAC  string
	warnings []string
}

func (s seenNICs) fit(n inventory.Node, config machineconfig.Config) (fit fittedConfig, err error) {
	fit.bootMAC = bootCard(n, s.bootMAC, s.host, s.links)
	fit.config, err = config.BootedFrom(fit.bootMAC)
	if err != nil {
		return fit, err
	}
	fit.warnings, err = fit.config.CheckLinks(cmp.Or(n.IP, s.host), s.links)
	return fit, err
}

// fitConfig returns an error if the node or its cluster's endpoint would be unreachable. A plan and its run both decide by it.
func (env *environment) fitConfig(ctx context.Context, n inventory.Node, config machineconfig.Config, seen seenNICs) (fittedConfig, error) {
	fit, err := seen.fit(n, config)
	lack, lacksEndpoint := errors.AsType[*machineconfig.EndpointError](err)
	if !lacksEndpoint || !env.hasOtherEndpointHolder(ctx, n) {
		return fit, err
	}
	fit.warnings = append(fit.warnings, lack.Error()+": the endpoint depends on the other control planes")
	return fit, nil
}

// bootCard returns the MAC of the card that booted. noted is the card that asked for a script, if
// any did: a virtual medium needs none, and a machine may be found in maintenance. Then it is the
// card at which the machine answers, or else one with a carrier.
func bootCard(n inventory.Node, noted, host string, links []talos.Link) string {
	address, _ := netip.ParseAddr(host) // no link has the zero address
	for _, is := range []func(talos.Link) bool{
		func(l talos.Link) bool { return l.MAC == noted },
		func(l talos.Link) bool { return slices.Contains(l.Addresses, address) },
		func(l talos.Link) bool { // the USB link to the BMC has a carrier too
			return slices.ContainsFunc(n.MACs, func(mac string) bool { return identity.NormalizeMAC(mac) == l.MAC })
		},
		func(talos.Link) bool { return true },
	} {
		for _, l := range links {
			if l.Physical && l.Carrier && l.MAC != "" && is(l) {
				return l.MAC
			}
		}
	}
	return noted
}
