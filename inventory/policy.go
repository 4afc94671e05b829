package inventory

import (
	"encoding"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory/maintenance"
)

// policyPath is the field that holds a maintenance.Policy.
const policyPath = "upgrade"

// readPolicy fills the leaf with the upgrade settings in a cluster's files.
func (p *parser) readPolicy(val *yaml.Node, l *leaf) bool {
	of := reflect.TypeFor[maintenance.Policy]()
	if !p.fits(val, schemaOf(of), policyPath) || !p.means(val, of, policyPath) {
		return false
	}
	l.value.policy = &maintenance.Policy{}
	err := val.Decode(l.value.policy)
	if err == nil {
		err = l.value.policy.Windows.Check()
	}
	if err != nil {
		p.misread(val, policyPath, policyPath+"."+err.Error())
	}
	return err == nil
}

// misread reports an error of package maintenance, whose text ends with the remedy.
func (p *parser) misread(node *yaml.Node, path, text string) {
	message, hint, _ := strings.Cut(text, ": write ")
	p.drop(at(node, RuleInvalid, path, message, "write "+hint))
}

// schemaOf describes the YAML of a Go type whose fields have the tag yaml.
func schemaOf(t reflect.Type) schema {
	null := func(name string) []string { return []string{name, "null"} }
	switch {
	case isScalar(t):
		return schema{Type: append([]string{"null"}, anyScalar...)}
	case t.Kind() == reflect.Bool:
		return schema{Type: null("boolean")}
	case t.Kind() == reflect.Slice:
		items := schemaOf(t.Elem())
		return schema{Type: null("array"), Items: &items}
	}
	s := schema{Type: null("object"), Properties: map[string]*schema{}, AdditionalProperties: false}
	for i := range t.NumField() {
		below := schemaOf(t.Field(i).Type)
		s.Properties[yamlName(t.Field(i))] = &below
	}
	return s
}

// isScalar reports whether a type is written as a single value that it parses itself, or is text.
func isScalar(t reflect.Type) bool {
	return t.Kind() == reflect.String || reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func yamlName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
	return name
}

// means lets each type parse its own value, and reports errors at the place of the value. The
// structure was checked before.
func (p *parser) means(node *yaml.Node, t reflect.Type, path string) bool {
	node = resolve(node)
	if !p.partsMean(node, t, path) {
		return false
	}
	whole := reflect.New(t)
	if together, ok := whole.Interface().(maintenance.Consistent); ok && !isNull(node) && node.Decode(together) == nil {
		if err := together.Consistent(); err != nil {
			p.misread(node, path, path+" "+err.Error())
			return false
		}
	}
	return true
}

func (p *parser) partsMean(node *yaml.Node, t reflect.Type, path string) bool {
	good := true
	switch {
	case isNull(node):
	case isScalar(t):
		if err := node.Decode(reflect.New(t).Interface()); err != nil {
			p.misread(node, path, path+": "+err.Error())
			return false
		}
	case t.Kind() == reflect.Slice:
		for i, item := range node.Content {
			good = p.means(item, t.Elem(), fmt.Sprintf("%s[%d]", path, i)) && good
		}
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			name := yamlName(t.Field(i))
			for k := 0; k+1 < len(node.Content); k += 2 {
				if node.Content[k].Value == name {
					good = p.means(node.Content[k+1], t.Field(i).Type, path+"."+name) && good
				}
			}
		}
	}
	return good
}

// policyAgrees checks that all nodes of a cluster have the same settings, because an upgrade and
// the bootstrap steps always apply to a whole cluster.
func policyAgrees(nodes []Node) Findings {
	var findings Findings
	first := map[string]Node{}
	for _, n := range nodes {
		other, known := first[n.Cluster]
		if !known {
			first[n.Cluster] = n
			continue
		}
		if n.Upgrade != other.Upgrade && !reflect.DeepEqual(n.Upgrade, other.Upgrade) {
			findings = append(findings, n.report(RulePolicyDiffers, policyPath, "write it once, in the _defaults.yaml of the cluster's directory",
				"upgrade differs between %s and %s in the same cluster", n.Name, other.Name)...)
		}
		if !reflect.DeepEqual(n.Bootstrap, other.Bootstrap) || n.BootstrapOrigin(0) != other.BootstrapOrigin(0) { // paths begin at the file
			findings = append(findings, n.report(RuleBootstrapStep, bootstrapPath, "write it once, in the _defaults.yaml of the cluster's directory",
				"bootstrap differs between %s and %s in the same cluster", n.Name, other.Name)...)
		}
	}
	return findings
}

// Policy returns the upgrade settings in the files of a cluster. Paths in them are relative to the
// folder of the inventory.
func (t *Tree) Policy(cluster string) maintenance.Policy {
	for i := range t.Nodes {
		if n := &t.Nodes[i]; n.Cluster == cluster && n.Upgrade != nil {
			return n.Upgrade.In(filepath.Dir(filepath.FromSlash(n.Origin(policyPath).File)))
		}
	}
	return maintenance.Policy{}
}
