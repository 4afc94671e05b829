package migrate

import (
	"slices"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// chooseContract returns the newest contract that the Talos of every node knows.
func (c *cluster) chooseContract() string {
	oldest := slices.MinFunc(c.nodes, func(a, b *node) int { return versions.Compare(a.TalosVersion, b.TalosVersion) })

	return machineconfig.ContractOf(oldest.TalosVersion)
}

func minorOf(contract string) int {
	number, _ := release.Parse(contract + ".0")

	return number.Minor
}

// isTooNew reports whether a kind of document came after the new contract.
func (c *cluster) isTooNew(kind string) bool {
	return slices.ContainsFunc(release.ListTalosMinors(), func(t release.TalosMinor) bool {
		return t.Minor > minorOf(c.contract) && slices.Contains(t.NewKinds, kind)
	})
}

// listUnmovedKinds returns the documents whose keys stay in v1alpha1.
func (a *attempt) listUnmovedKinds() []string {
	kinds := a.kept.kinds()

	for _, row := range patches.Table() {
		if a.isTooNew(row.Kind) {
			kinds = append(kinds, row.Kind)
		}
	}

	return kinds
}
