package migrate

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// maxExamples is how many patches get their link documents in one run. The next run shows the next ones.
const maxExamples = 3

func (a *attempt) linksRemedy() string {
	const check = "If no other NIC needs DHCP, you can move it in a later commit. `provision config diff` then compares the links on the NICs of each node."
	steps := []string{check}
	if a.kept.hasSection(inventory.LegacyInterfaces) {
		steps = append(steps, "For the links of the inventory, remove "+inventory.LegacyInterfaces+" from legacySections.")
	}
	files := slices.DeleteFunc(slices.Clone(a.files), func(f *file) bool { return legacyValue(f.Filled, inventory.LegacyInterfaces) == nil })
	for i, f := range files {
		if i == maxExamples {
			steps = append(steps, fmt.Sprintf("Migrate again for the other %d, and move all patches of a node in one commit.", len(files)-i))
			break
		}
		steps = append(steps, a.linkReplacement(f))
	}
	return a.hideSecrets(strings.Join(steps, "\n"))
}

func (a *attempt) linkReplacement(f *file) string {
	list := nest(strings.Split(inventory.LegacyInterfaces, "."), legacyValue(f.Filled, inventory.LegacyInterfaces))
	provider, err := configloader.NewFromBytes([]byte(encode(list)))
	if err != nil || provider.RawV1Alpha1() == nil {
		return "In " + f.name() + ", it has to be rewritten by hand."
	}
	roots, complete := canonical.LinkDocuments(provider.RawV1Alpha1().MachineConfig.MachineNetwork.NetworkInterfaces) //nolint:staticcheck // the legacy form
	switch {
	case !complete:
		return "In " + f.name() + ", it has to be rewritten by hand."
	case len(roots) == 0:
		return "In " + f.name() + ", remove it."
	}
	documents := make([]string, 0, len(roots))
	for _, root := range roots {
		hideFilledValues(root, list, f)
		documents = append(documents, "---\n"+encode(root))
	}
	text, values := strings.Join(documents, ""), ""
	if f.mayHaveSecrets() {
		text = outline([]byte(text), func(string) bool { return true })
	}
	if strings.Contains(text, patches.Hidden) {
		values = ", with the file's own value or template action for each " + patches.Hidden
	}
	return fmt.Sprintf("In %s, replace it with these documents%s:\n\n%s", f.name(), values, text)
}

// hideFilledValues hides what a template has printed for one node. Pasted back, it would give that address to all nodes.
func hideFilledValues(document, filled *yaml.Node, f *file) {
	for _, source := range scalarsOf(filled, false) {
		isLiteral := regexp.MustCompile(`[\s"'\[]` + regexp.QuoteMeta(source.Value) + `([\s"',\]}]|$)`).Match(f.Text)
		if !f.Template || isLiteral {
			continue
		}
		for _, value := range scalarsOf(document, false) {
			if strings.Contains(strings.ToLower(value.Value), strings.ToLower(source.Value)) && value != valueAt(document, "apiVersion") && value != valueAt(document, "kind") {
				*value = *scalar(patches.Hidden)
			}
		}
	}
}
