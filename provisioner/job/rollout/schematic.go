package rollout

import (
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/talos"
)

// schematicChange returns what a node gains and loses with the schematic that has an ID.
func (m Machine) schematicChange(target string) *schematic.Diff {
	content := func(id string, known *schematic.Schematic) *schematic.Schematic {
		if id == schematic.Vanilla {
			return &schematic.Schematic{}
		}
		return known
	}
	c := schematic.Compare(content(m.Running.Schematic, m.Details.Schematic), content(target, m.SchematicContent))
	c.AddedKernelArgs, c.RemovedKernelArgs = talos.HideSecretArgs(c.AddedKernelArgs), talos.HideSecretArgs(c.RemovedKernelArgs)
	return &c
}
