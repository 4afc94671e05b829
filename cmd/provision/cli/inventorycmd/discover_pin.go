package inventorycmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// pinsInventory reports whether the inventory names the BMCs. An empty --bmc does not count, because it may be an unset variable (I16).
func (f DiscoverFlags) pinsInventory() bool {
	return f.pin && !f.Changed("bmc")
}

// takeBMCsOf fills in --bmc with the addresses of the selected nodes.
func (f *DiscoverFlags) takeBMCsOf(tree *inventory.Tree, selected session.Flags) error {
	nodes := tree.Nodes
	if selected.Nodes != "" {
		var err error
		if nodes, err = session.Configured(tree.Select(inventory.Selection{Cluster: selected.Cluster, Nodes: []string{selected.Nodes}})); err != nil {
			return err
		}

		f.nodes = map[string]bool{}
		for _, n := range nodes {
			f.nodes[n.ID()] = true
		}
	}

	var addresses []string
	for _, n := range nodes {
		if n.Cluster == selected.Cluster && n.BMC.Address != "" {
			addresses = append(addresses, n.BMC.Address)
		}
	}

	if len(addresses) == 0 {
		return session.UsageError("no node of %s has a bmc.address: specify the BMCs with --bmc", cmp.Or(selected.Nodes, selected.Cluster))
	}

	f.BMCs = strings.Join(addresses, ",")

	return nil
}

// takeChangedKeys shows the keys that differ from their pins, before any password is sent. Once they are confirmed, the jobs
// accept those keys and no others.
func takeChangedKeys(ctx context.Context, s *session.Session, scanner discovery.Scanner, f DiscoverFlags, jobs []discovery.Job) error {
	var own []*discovery.Job
	for i, j := range jobs {
		if j.Node == nil || j.Node.Cluster == s.Flags.Cluster || f.held[j.Node.ID()] { // a range may reach into other clusters (I16)
			own = append(own, &jobs[i])
		}
	}

	changes := scanner.FindKeyChanges(ctx, own)
	if len(changes) == 0 {
		return nil
	}

	for _, change := range changes {
		subject := "BMC " + change.Job.Address
		if n := change.Job.Node; n != nil {
			subject += " (" + n.Name + ")"
		}

		session.Say(s.ErrOut, "%s has a new key:\n  old: %s\n  new: %s\n", subject, change.Pinned, change.Presented)
	}

	if err := confirmKeys(ctx, s.App); err != nil {
		return err
	}

	for _, change := range changes {
		change.Job.Key = change.Presented
	}

	return nil
}

func confirmKeys(ctx context.Context, a *session.App) error {
	if a.Flags.Yes {
		return nil
	}

	session.Say(a.ErrOut, "\nA firmware update, a reset or a new mainboard changes a key. So does somebody who intercepts the connection.\n")

	if !a.Terminal {
		const refusal = "no password was sent: compare each new fingerprint with the BMC's web UI, and confirm them with "

		return session.ExitWith(session.ExitRefused, refusal+"`"+wording.Command(append(a.CommandWithout(), "--yes")...)+"`")
	}

	session.Say(a.ErrOut, "Compare each new fingerprint with the BMC's web UI. The password is then sent to it.\nTrust the new keys? Type yes: ")

	return a.AskYes(ctx)
}

// hasUntrustedCertificate is true if the configured CA does not vouch for a BMC.
func hasUntrustedCertificate(s discovery.Sighting) bool {
	key, is := errors.AsType[*bmc.KeyError](s.Err)

	return is && key.Pinned == ""
}

// adviseOnKeys gives all changed keys of a cluster one command. It also replaces the hints that name the fields of a node's file,
// which a new machine does not have.
func adviseOnKeys(a *session.App, seen []discovery.Sighting) {
	changed := map[string][]string{} // node names by cluster
	for _, s := range seen {
		if n := cmp.Or(s.PinnedBy, s.Node); n != nil && bmc.FindChangedKey(s.Err) != nil && !slices.Contains(changed[n.Cluster], n.Name) {
			changed[n.Cluster] = append(changed[n.Cluster], n.Name)
		}
	}

	for i, s := range seen {
		failed, isOfBMC := errors.AsType[*bmc.Error](s.Err)
		if !isOfBMC {
			continue
		}

		reworded := *failed
		n := cmp.Or(s.PinnedBy, s.Node)

		switch {
		case hasUntrustedCertificate(s):
			reworded.Hint = "compare the fingerprint with the BMC's web UI, and save it with --pin --insecure; or name its CA with --ca-file"
		case bmc.FindChangedKey(s.Err) == nil:
			continue
		case n != nil:
			reworded.Hint = bmc.AdvisePin(advice.PinKeys(n.Cluster, changed[n.Cluster]...).String())
		default: // the pin is that of a _defaults.yaml
			reworded.Hint = bmc.AdvisePin(advice.PinKeys(a.Flags.Cluster).With("--bmc", s.Address).String())
		}

		seen[i].Err = &reworded
	}
}

// printNamingCommand says how the devices of a range that got no password are asked after all.
func (d *discoveryResult) printNamingCommand() {
	for _, p := range d.report.Proposals {
		if errors.Is(p.Err, bmc.ErrUnidentified) {
			words := append(d.CommandWithout("bmc"), "--bmc", p.Address)
			session.Say(d.Out, "\nIf %s is a server's BMC, run `%s`\n", p.Address, wording.Command(words...))
		}
	}
}

// printPinCommand names only the untrusted BMCs, so that --insecure does not apply to the others.
func (d *discoveryResult) printPinCommand() {
	var addresses []string
	for _, p := range d.report.Proposals {
		if hasUntrustedCertificate(p.Sighting) && !slices.Contains(addresses, p.Address) {
			addresses = append(addresses, p.Address)
		}
	}

	if len(addresses) == 0 {
		return
	}

	words := d.CommandWithout("bmc", "ca-file", "pin", "insecure")
	words = append(words, "--bmc", strings.Join(addresses, ","), "--pin", "--insecure")
	session.Say(d.Out, "\nIf the fingerprints are right, run `%s`\n", wording.Command(words...))
}
