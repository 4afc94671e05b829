package inventory

import (
	"fmt"
	"reflect"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory/maintenance"
)

// bootstrapPath is the field that holds the maintenance.BootstrapSteps.
const bootstrapPath = "bootstrap"

// readBootstrap fills the leaf with the bootstrap steps and their places.
func (p *parser) readBootstrap(val *yaml.Node, l *leaf) bool {
	of := reflect.TypeFor[maintenance.BootstrapSteps]()
	if !p.fits(val, schemaOf(of), bootstrapPath) || !p.means(val, of, bootstrapPath) {
		return false
	}
	for i, item := range val.Content {
		var step maintenance.BootstrapStep
		if err := item.Decode(&step); err != nil || isNull(resolve(item)) {
			path := fmt.Sprintf("%s[%d]", bootstrapPath, i)
			p.misread(item, path, path+" is not a valid step: write its name, and manifests or program")
			return false
		}
		l.value.steps = append(l.value.steps, step)
		l.value.places = append(l.value.places, Origin{File: p.file, Line: item.Line, Column: item.Column})
	}
	return true
}

// BootstrapOrigin returns where the step with an index in Bootstrap came from.
func (n Node) BootstrapOrigin(i int) Origin {
	if l := n.values.leaf(bootstrapPath); l != nil && i < len(l.value.places) {
		return l.value.places[i]
	}
	return Origin{}
}
