package compare

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// provenance differs between equal configs that have other sources. It may be logged.
func provenance(c machineconfig.Config) string {
	var inputs [][]byte
	if r := c.Of().Recipe; r != nil {
		for _, p := range r.Parts {
			inputs = append(inputs, []byte(p.File+strconv.FormatBool(p.Protected)), p.Data)
		}
		for _, source := range r.Data {
			inputs = append(inputs, []byte(source.File+strconv.FormatBool(source.Protected)), source.Data)
		}
	}
	return fmt.Sprintf("%x", memo.KeyOf(inputs...))
}

// anyIs reports whether something holds for one of the sources with a secrecy.
func anyIs(all []machineconfig.Ingredient, s machineconfig.Secrecy, holds func(*machineconfig.Index) bool) bool {
	return slices.ContainsFunc(all, func(in machineconfig.Ingredient) bool { return in.Secrecy == s && holds(in.Index()) })
}

// pathOf returns the path of a difference for people. The name of a document is a value, and so is a key that the
// user chooses, such as the host of a registry.
func pathOf(c machineconfig.Config, d difference) string {
	path := make([]string, 0, 1+len(d.Path))
	switch {
	case d.Kind == machineconfig.MainKind:
	case d.name == "":
		path = append(path, d.Kind)
	case hidesName(c, d.name):
		path = append(path, d.Kind+"["+machineconfig.HiddenName+"]")
	default:
		path = append(path, d.Kind+"["+d.name+"]")
	}
	for i, key := range d.Path {
		if hidesKey(c, machineconfig.Place{Kind: d.Kind, Path: d.Path[:i+1]}) {
			key = machineconfig.HiddenName
		}
		path = append(path, key)
	}
	return strings.Join(path, ".")
}

func hidesName(c machineconfig.Config, name string) bool {
	return slices.ContainsFunc(c.Ingredients(), func(in machineconfig.Ingredient) bool {
		isBundle := in.File == "" // any short name is somewhere in its base64
		return in.Secrecy == machineconfig.Confidential && (!isBundle && bytes.Contains(in.Data, []byte(name)) || in.Index().QuotedIn(name))
	})
}

// hidesKey reports whether the last key of a place is from a confidential source.
func hidesKey(c machineconfig.Config, p machineconfig.Place) bool {
	if machineconfig.IsField(p) {
		return false
	}
	all, sets := c.Ingredients(), func(x *machineconfig.Index) bool { return x.Keys[p.Joined()] }
	return anyIs(all, machineconfig.Confidential, func(x *machineconfig.Index) bool { return x.QuotedIn(p.Last()) }) ||
		anyIs(all, machineconfig.Confidential, sets) && !anyIs(all, machineconfig.Public, sets)
}

// setBy names the sources that set or remove a key. Several may add to a list or a document, and the last one wins otherwise.
func setBy(c machineconfig.Config, d difference) []string {
	r, all := c.Of().Recipe, c.Ingredients()
	if r == nil || d.implied && len(d.Path) > 0 && strings.HasPrefix(d.Last(), "(") { // such a setting follows from other keys
		return nil
	}
	var found []string
	isRemoved, patches := machineconfig.Canonical(d.after) == "", all[len(all)-len(r.Parts)+1:]
	for _, in := range slices.Backward(patches) {
		if in.File == machineconfig.InventoryPart {
			continue
		}
		if line := in.Index().LineOf(d.Place, d.name, isRemoved); line > 0 {
			if found = append(found, r.NameOf(in.Part, line)); isRemoved || d.after.Kind == yaml.ScalarNode {
				break
			}
		}
	}
	if slices.Reverse(found); found == nil && !isRemoved {
		return []string{r.NameOf(r.Parts[0], 0)}
	}
	return found
}
