package machineconfig

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// withLegacySections replaces the documents of a node's legacySections with the keys that the last contract without those
// documents generates. The links and machine.install have values of the node, and are generated in their form already.
func (s Source) withLegacySections(c Config, n inventory.Node, bundle *secrets.Bundle) (Config, error) {
	var kinds []string
	for _, section := range inventory.LegacySections() {
		if slices.Contains(n.LegacySections, section.Name) && section.Name != inventory.LegacyInstall && section.Name != inventory.LegacyInterfaces {
			kinds = append(kinds, section.Kinds...)
		}
	}
	if len(kinds) == 0 || !c.HasKind(documentsMark) {
		return c, nil
	}
	old, err := s.generateBase(n, bundle, config.TalosVersion1_13)
	if err != nil {
		return Config{}, err
	}
	legacy, _ := DocumentsOf(old.Data()) // both were parsed
	documents, _ := DocumentsOf(c.Data())
	t, main := Tree(slices.DeleteFunc(documents, func(d Document) bool { return slices.Contains(kinds, d.Kind) })), DocumentID{Kind: MainKind}
	for _, row := range patches.Conflicts() {
		if value := Find(Tree(legacy).Root(main), row.Path()...); value != nil && slices.Contains(kinds, row.Kind) {
			t.Set(main, row.Path(), value)
		}
	}
	return t.Config()
}
