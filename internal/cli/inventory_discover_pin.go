package cli

import (
	"crypto/tls"
	"errors"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/discovery"
)

// pinsInventory reports whether the inventory names the BMCs. An empty --bmc does not count, because it may be an unset variable (I16).
func (f discoverFlags) pinsInventory() bool {
	return f.pin && !f.changed("bmc")
}

// takeBMCsOf fills in --bmc with the addresses of a cluster's nodes.
func (f *discoverFlags) takeBMCsOf(tree *inventory.Tree, cluster string) error {
	var addresses []string
	for _, n := range tree.Nodes {
		if n.Cluster == cluster && n.BMC.Address != "" {
			addresses = append(addresses, n.BMC.Address)
		}
	}

	if len(addresses) == 0 {
		return usageError("no node of %s has a bmc.address: specify the BMCs with --bmc", cluster)
	}

	f.bmcs = strings.Join(addresses, ",")

	return nil
}

// hasUntrustedCertificate is false for a key that differs from a pin, because no flag overrides a pin.
func hasUntrustedCertificate(s discovery.Sighting) bool {
	_, is := errors.AsType[*tls.CertificateVerificationError](s.Err)
	return is
}

// adviseTrustFlags replaces the hints that name the keys of a node's file, which a new machine does not have.
func adviseTrustFlags(seen []discovery.Sighting) {
	for i, s := range seen {
		failed, isOfBMC := errors.AsType[*bmc.Error](s.Err)
		if !isOfBMC || !hasUntrustedCertificate(s) {
			continue
		}

		reworded := *failed
		reworded.Hint = "compare the fingerprint with the BMC's web UI, and save it with --pin --insecure; or name its CA with --ca-file"
		seen[i].Err = &reworded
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

	words := d.commandWithout("bmc", "ca-file", "pin", "insecure")
	words = append(words, "--bmc", strings.Join(addresses, ","), "--pin", "--insecure")
	say(d.out, "\nIf the fingerprints are right, run `%s`\n", quotedWords(words))
}
