package machineconfig

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/memo"
)

// secrecy is what is known of the values of a source.
type secrecy int

const (
	// confidential are the bundle, sops, commands, and files that are kept out of git.
	confidential secrecy = iota
	// enclosed is a plain file of an inventory that git ignores as a whole, as it may a daemon's checkouts. Only its keys are named.
	enclosed
	// doubtful is a whole config in a plain file. It has the cluster's keys, so it may have other secrets too.
	doubtful
	// public are the inventory and the plain patches, which every reader of the repository sees.
	public
)

// ingredient is a source of a config.
type ingredient struct {
	part
	secrecy secrecy
	index   func() *index
}

// recipe is what a config was made of. It reads nothing until a difference is described.
type recipe struct {
	folder      string
	parts       []part
	bundle      []byte
	data        nodeData
	ingredients func() []ingredient
}

var indexes = memo.Table[*index]{Keep: 5 * time.Minute, Size: 256}

// madeOf returns a copy that knows its sources. The original may be shared.
func (c Config) madeOf(s Source, parts []part) Config {
	r := &recipe{folder: s.Inventory, parts: slices.Clone(parts), bundle: s.base.of().bundle, data: *s.data}
	r.parts[0].data, r.ingredients = s.base.Data(), sync.OnceValue(r.rate)
	own := *c.of()
	own.recipe = r
	return Config{&own}
}

// generatedFrom returns a copy that knows the text of its secrets bundle.
func (c Config) generatedFrom(bundle []byte) Config {
	own := *c.of()
	own.bundle = bundle
	return Config{&own}
}

// Provenance differs between equal configs that have other sources. It may be logged.
func (c Config) Provenance() string {
	var inputs [][]byte
	if r := c.of().recipe; r != nil {
		for _, p := range r.parts {
			inputs = append(inputs, []byte(p.file+strconv.FormatBool(p.protected)), p.data)
		}
		for _, source := range r.data {
			inputs = append(inputs, []byte(source.file+strconv.FormatBool(source.protected)), source.data)
		}
	}
	return fmt.Sprintf("%x", memo.KeyOf(inputs...))
}

// rate returns the ingredients in the order in which they were applied, after the bundle and the secret data.
func (r *recipe) rate() []ingredient {
	around := repositoryOf(r.folder)
	secrets, isSecret := r.rateData(around)
	if r.bundle != nil {
		secrets = append(secrets, newIngredient(part{data: r.bundle}, confidential))
	}
	all := make([]ingredient, 0, len(r.parts))
	for i, p := range r.parts {
		is := public
		switch isFile := p.file != inventoryPart; {
		case p.protected, topfSecretMark.Match(p.data):
			is = confidential
		case isFile && around.keepsOut(p.file):
			if is = confidential; around.ignores(r.folder, true) {
				is = enclosed
			}
		case isFile && i == 0:
			is = doubtful
		}
		in := newIngredient(p, is)
		if p.refill != nil && is != confidential && slices.Contains(isSecret, true) {
			var rest ingredient
			in, rest = in.divide(r.data, isSecret)
			secrets = append(secrets, rest)
		}
		all = append(all, in)
	}
	return append(secrets, all...)
}

func newIngredient(p part, s secrecy) ingredient {
	return ingredient{p, s, sync.OnceValue(func() *index {
		x, _ := indexes.Get(memo.KeyOf(p.data), func() (*index, error) { return indexOf(p.data), nil })
		return x
	})}
}

// ingredients is empty for a config that was only parsed, so nothing in it is known to be public.
func (c Config) ingredients() []ingredient {
	if r := c.of().recipe; r != nil {
		return r.ingredients()
	}
	return nil
}

// anyIs reports whether something holds for one of the sources with a secrecy.
func anyIs(all []ingredient, s secrecy, holds func(*index) bool) bool {
	return slices.ContainsFunc(all, func(in ingredient) bool { return in.secrecy == s && holds(in.index()) })
}

// hiddenName takes the place of a name in the path of a key.
const hiddenName = "…"

// pathOf returns the path of a difference for people. The name of a document is a value, and so is a key that the
// user chooses, such as the host of a registry.
func (c Config) pathOf(d difference) string {
	path := make([]string, 0, 1+len(d.path))
	switch {
	case d.kind == mainKind:
	case d.name == "":
		path = append(path, d.kind)
	case c.hidesName(d.name):
		path = append(path, d.kind+"["+hiddenName+"]")
	default:
		path = append(path, d.kind+"["+d.name+"]")
	}
	for i, key := range d.path {
		if c.hidesKey(place{d.kind, d.path[:i+1]}) {
			key = hiddenName
		}
		path = append(path, key)
	}
	return strings.Join(path, ".")
}

func (c Config) hidesName(name string) bool {
	return slices.ContainsFunc(c.ingredients(), func(in ingredient) bool {
		isBundle := in.file == "" // any short name is somewhere in its base64
		return in.secrecy == confidential && (!isBundle && bytes.Contains(in.data, []byte(name)) || in.index().quotedIn(name))
	})
}

// hidesKey reports whether the last key of a place is from a confidential source.
func (c Config) hidesKey(p place) bool {
	if isField(p) {
		return false
	}
	all, sets := c.ingredients(), func(x *index) bool { return x.keys[p.joined()] }
	return anyIs(all, confidential, func(x *index) bool { return x.quotedIn(p.last()) }) || anyIs(all, confidential, sets) && !anyIs(all, public, sets)
}

// setBy names the sources that set or remove a key. Several may add to a list or a document, and the last one wins otherwise.
func (c Config) setBy(d difference) []string {
	r, all := c.of().recipe, c.ingredients()
	if r == nil || d.implied && len(d.path) > 0 && strings.HasPrefix(d.last(), "(") { // such a setting follows from other keys
		return nil
	}
	var found []string
	isRemoved, patches := canonical(d.after) == "", all[len(all)-len(r.parts)+1:]
	for _, in := range slices.Backward(patches) {
		if in.file == inventoryPart {
			continue
		}
		if line := in.index().lineOf(d.place, d.name, isRemoved); line > 0 {
			if found = append(found, r.nameOf(in.part, line)); isRemoved || d.after.Kind == yaml.ScalarNode {
				break
			}
		}
	}
	if slices.Reverse(found); found == nil && !isRemoved {
		return []string{r.nameOf(r.parts[0], 0)}
	}
	return found
}

// nameOf returns a file's path from the folder that contains the inventory. The text of a template or of sops has other lines than its file.
func (r *recipe) nameOf(p part, line int) string {
	name := p.file
	if relative, err := filepath.Rel(filepath.Join(r.folder, ".."), name); err == nil && filepath.IsLocal(relative) {
		name = relative
	}
	if line == 0 || p.protected || p.refill != nil {
		return name
	}
	return name + ":" + strconv.Itoa(line)
}
