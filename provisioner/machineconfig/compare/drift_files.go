package compare

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// RequiredFiles returns the files that must exist on the node, or its next boot fails: those that a new entry of
// machine.files overwrites or appends to, and that no earlier entry creates. The key is the entry's number, from 1.
// A path may come from a confidential source.
func (d Drift) RequiredFiles() map[int]string {
	if d.compared == nil {
		return nil
	}
	i := slices.IndexFunc(d.compared.written, func(found difference) bool {
		return machineconfig.At(machineconfig.MainKind, "machine.files").Contains(found.Place)
	})
	if i < 0 {
		return nil
	}
	files, required := d.compared.written[i], map[int]string{}
	created := map[string]bool{}
	for n, entry := range machineconfig.Items(files.after) {
		name, op := machineconfig.Scalar(entry, "path"), machineconfig.Scalar(entry, "op")
		if op == "create" {
			created[name] = true
		} else if !hasItem(files.before, entry) && !created[name] {
			required[n+1] = name
		}
	}
	return required
}
