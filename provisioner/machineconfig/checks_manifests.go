package machineconfig

import (
	"fmt"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos/manifest"
)

var inlineManifestPlaces = []Place{At(MainKind, "cluster.inlineManifests.contents"), At("KubeInlineManifestConfig", "manifest")}

// manifestMistake is a mistake in an inline manifest. Talos accepts such a config, and only logs that it cannot parse it.
type manifestMistake struct {
	manifest.Mistake
	// text is the whole manifest.
	text string
}

// manifestMistakes returns none for a worker, which ignores manifests.
func (c Config) manifestMistakes() (found []manifestMistake) {
	if !c.ControlPlane() || !c.Of().Facts.late.hasManifests {
		return nil
	}
	documents, _ := DocumentsOf(c.Data()) // Parse has read it
	for _, d := range documents {
		for _, text := range inlineManifestsIn(d.Kind, d.Root) {
			for _, m := range manifest.Check(text) {
				found = append(found, manifestMistake{m, text})
			}
		}
	}
	return found
}

func inlineManifestsIn(kind string, d *yaml.Node) (texts []string) {
	for _, p := range inlineManifestPlaces {
		for _, value := range p.in(kind, d) {
			texts = append(texts, Scalar(value))
		}
	}
	return texts
}

// checkManifests only warns, because the cluster may run with these mistakes.
func (c Config) checkManifests(n inventory.Node, parts []Part) (findings inventory.Findings) {
	for _, m := range c.manifestMistakes() {
		findings = append(findings, m.finding(n, parts, inventory.Warning))
	}
	return c.Of().Recipe.hideSecretData(findings...)
}

// checkChangedManifests refuses the mistakes that the running config does not have.
func (c Config) checkChangedManifests(n inventory.Node, parts []Part, running Config) (findings inventory.Findings) {
	before := running.manifestMistakes()
	for _, m := range c.manifestMistakes() {
		if !slices.ContainsFunc(before, func(old manifestMistake) bool { return old.Sum == m.Sum }) {
			findings = append(findings, m.finding(n, parts, inventory.Error))
		}
	}
	return c.Of().Recipe.hideSecretData(findings...)
}

// finding is at the line on which the manifest begins. It is found by its text, because a JSON patch has it at another place.
func (m manifestMistake) finding(n inventory.Node, parts []Part, severity inventory.Severity) inventory.Finding {
	o, found := originOf(parts, func(e Entry) bool { return !e.IsKey && e.Node.Value == m.text })
	if !found {
		o = Origin{Part: parts[0]}
	}
	what, hint := "Kubernetes would reject", "write each entry as key: value, and quote numbers and booleans"
	if m.Unparsable {
		what, hint = "Talos cannot parse", "fix that document: until then, Talos creates no object of this manifest"
	}
	message := fmt.Sprintf("the machine config of %s has an inline manifest that %s: %s%s", n.ID(), what, o.where(), m.Text)
	return o.locate(findingAt(n, o.field, severity, inventory.RuleConfigManifest, message, hint))
}
