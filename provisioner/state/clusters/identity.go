package clusters

import (
	"cmp"
	"encoding/base64"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// maxAttempts limits how many nodes' files are read in vain, as they are without the key for the secrets.
const maxAttempts = 3

// ReadIdentity returns what a machine config, or else the talosconfig, says about a cluster. What cannot be read stays unknown,
// because whoever needs such a file reports the error.
func ReadIdentity(source machineconfig.Source, nodes []inventory.Node, configOf func(inventory.Node) (machineconfig.Config, bool, error)) record.Identity {
	failures := 0
	for _, n := range nodes {
		switch config, has, err := configOf(n); {
		case err != nil:
			failures++
		case has:
			return record.Identity{
				Secrets: config.ClusterFingerprint(), Endpoint: record.Fingerprint(config.Endpoint()),
				CA: record.Fingerprint(config.Authority()), FirstCA: record.Fingerprint(firstAuthority(source, n, config.Authority())),
			}
		}
		if failures == maxAttempts {
			break
		}
	}
	for _, n := range nodes[:min(len(nodes), maxAttempts)] {
		if access, err := source.Access(n); err == nil && access != nil {
			// Clusters may share a talosconfig, but not an address.
			lowest := slices.MinFunc(nodes, func(a, b inventory.Node) int { return cmp.Compare(a.IP, b.IP) })
			return record.Identity{
				Endpoint: record.Fingerprint(cmp.Or(n.ClusterEndpoint, lowest.IP)),
				CA:       record.Fingerprint(access.Authority), FirstCA: record.Fingerprint(firstAuthority(source, n, access.Authority)),
			}
		}
	}
	return record.Identity{}
}

// firstAuthority returns the oldest Talos CA that the node's bundle has replaced, as PEM in base64 like authority. It is empty if
// there is none, or if the bundle does not know authority, which a patch may have set.
func firstAuthority(source machineconfig.Source, n inventory.Node, authority string) string {
	bundle, err := source.Bundle(n)
	if err != nil {
		return ""
	}
	former := bundle.Former()
	first := slices.IndexFunc(former, func(r rotation.Retired) bool { return r.TalosCA != "" && !r.Reverted })
	if first < 0 {
		return ""
	}
	current, _ := base64.StdEncoding.DecodeString(authority) // an invalid one has no ID
	isCurrent := func(certificate string) bool {
		id := rotation.ID(rotation.TalosCA, rotation.Value{Crt: certificate})
		return id != "" && id == rotation.ID(rotation.TalosCA, rotation.Value{Crt: string(current)})
	}
	if !isCurrent(bundle.Value(rotation.TalosCA).Crt) && !slices.ContainsFunc(former, func(r rotation.Retired) bool { return isCurrent(r.TalosCA) }) {
		return ""
	}
	return base64.StdEncoding.EncodeToString([]byte(former[first].TalosCA))
}
