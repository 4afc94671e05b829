package machineconfig

import (
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/memo"
)

// Secrecy is what is known of the values of a source.
type Secrecy int

const (
	// Confidential are the bundle, sops, commands, and files that are kept out of git.
	Confidential Secrecy = iota
	// Enclosed is a plain file of an inventory that git ignores as a whole, as it may a daemon's checkouts. Only its keys are named.
	Enclosed
	// doubtful is a whole config in a plain file. It has the cluster's keys, so it may have other secrets too.
	doubtful
	// Public are the inventory and the plain patches, which every reader of the repository sees.
	Public
)

// Ingredient is a source of a config.
type Ingredient struct {
	Part
	Secrecy Secrecy
	Index   func() *Index
}

// recipe is what a config was made of. It reads nothing until a difference is described.
type recipe struct {
	folder      string
	Parts       []Part
	Bundle      []byte
	Data        nodeData
	ingredients func() []Ingredient
}

var indexes = memo.Table[*Index]{Keep: 5 * time.Minute, Size: 256}

// madeOf returns a copy that knows its sources. The original may be shared.
func (c Config) madeOf(s Source, parts []Part) Config {
	r := &recipe{folder: s.Inventory, Parts: slices.Clone(parts), Bundle: s.base.Of().bundle, Data: *s.data}
	r.Parts[0].Data, r.ingredients = s.base.Data(), sync.OnceValue(r.rate)
	own := *c.Of()
	own.Recipe = r
	return Config{&own}
}

// generatedFrom returns a copy that knows the text of its secrets bundle.
func (c Config) generatedFrom(bundle []byte) Config {
	own := *c.Of()
	own.bundle = bundle
	return Config{&own}
}

// rate returns the ingredients in the order in which they were applied, after the bundle and the secret data.
func (r *recipe) rate() []Ingredient {
	around := repositoryOf(r.folder)
	secrets, isSecret := r.rateData(around)
	if r.Bundle != nil {
		secrets = append(secrets, newIngredient(Part{Data: r.Bundle}, Confidential))
	}
	all := make([]Ingredient, 0, len(r.Parts))
	for i, p := range r.Parts {
		is := Public
		switch isFile := p.File != InventoryPart; {
		case p.Protected, topfSecretMark.Match(p.Data):
			is = Confidential
		case isFile && around.keepsOut(p.File):
			if is = Confidential; around.ignores(r.folder, true) {
				is = Enclosed
			}
		case isFile && i == 0:
			is = doubtful
		}
		in := newIngredient(p, is)
		if p.Refill != nil && is != Confidential && slices.Contains(isSecret, true) {
			var rest Ingredient
			in, rest = in.divide(r.Data, isSecret)
			secrets = append(secrets, rest)
		}
		all = append(all, in)
	}
	return append(secrets, all...)
}

func newIngredient(p Part, s Secrecy) Ingredient {
	return Ingredient{p, s, sync.OnceValue(func() *Index {
		x, _ := indexes.Get(memo.KeyOf(p.Data), func() (*Index, error) { return indexOf(p.Data), nil })
		return x
	})}
}

// Ingredients is empty for a config that was only parsed, so nothing in it is known to be public.
func (c Config) Ingredients() []Ingredient {
	if r := c.Of().Recipe; r != nil {
		return r.ingredients()
	}
	return nil
}

// HiddenName takes the place of a name in the path of a key.
const HiddenName = "…"

// NameOf returns a file's path from the folder that contains the inventory. The text of a template or of sops has other lines than its file.
func (r *recipe) NameOf(p Part, line int) string {
	name := p.File
	if relative, err := filepath.Rel(filepath.Join(r.folder, ".."), name); err == nil && filepath.IsLocal(relative) {
		name = relative
	}
	if line == 0 || p.Protected || p.Refill != nil {
		return name
	}
	return name + ":" + strconv.Itoa(line)
}
