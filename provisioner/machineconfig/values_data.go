package machineconfig

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

// dataFiles is the field of the ingredients that hold secret data.
const dataFiles = "dataFiles"

// withoutSecretData hides the secret data, and what templates have made of it, in a message about the config (I9).
// r may be nil.
func (r *recipe) withoutSecretData(message string) string {
	if r == nil || !slices.ContainsFunc(r.Data, func(source dataSource) bool { return source.File != "" }) {
		return message
	}
	var texts []string
	for _, in := range r.ingredients() {
		if in.field == dataFiles {
			texts = append(slices.AppendSeq(texts, maps.Keys(in.Index().texts)), in.Index().madeKeys...)
		}
	}
	slices.SortFunc(texts, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	for _, text := range texts {
		message = secret.Hide(message, text, HiddenName)
	}
	return message
}

// hideSecretData is withoutSecretData for findings.
func (r *recipe) hideSecretData(findings ...inventory.Finding) inventory.Findings {
	for i, f := range findings {
		findings[i].Message, findings[i].Hint = r.withoutSecretData(f.Message), r.withoutSecretData(f.Hint)
	}
	return findings
}

// withoutSecretData is for an error that has ended the reading of a config, so that only some templates were filled in.
func (s Source) withoutSecretData(err error) error {
	p, isProblem := errors.AsType[*Problem](err)
	if !isProblem || len(*s.filled) == 0 {
		return err
	}
	r := &recipe{folder: s.Inventory, Parts: *s.filled, Data: *s.data}
	r.ingredients = sync.OnceValue(r.rate)
	hidden := *p // nodes may share the error
	if hidden.Finding = r.hideSecretData(p.Finding)[0]; hidden.Finding == p.Finding {
		return err
	}
	hidden.cause = errors.New(hidden.Finding.Message)
	return &hidden
}

// rateData returns the secret files of a node's data as ingredients, and which of its sources they are.
func (r *recipe) rateData(around repository) (files []Ingredient, isSecret []bool) {
	for _, source := range r.Data {
		secret := source.File != "" && (source.Protected || around.keepsOut(source.File))
		if isSecret = append(isSecret, secret); secret {
			files = append(files, newIngredient(source.Part, Confidential))
		}
	}
	return files, isSecret
}

// divide divides what a template has made into the part that it also makes without knowing the secret data, and
// a confidential rest. So it does not matter what functions have made of a secret. If the template fails with a stand-in,
// all of it is confidential.
func (in Ingredient) divide(d nodeData, isSecret []bool) (known, rest Ingredient) {
	whole := in.Index()
	plain, secret := *whole, newIndex()
	plain.Keys, plain.leaves, secret.partial = maps.Clone(whole.Keys), maps.Clone(whole.leaves), whole.partial
	for set := range standIns {
		text, _ := in.Refill(d.standingIn(set, isSecret))
		other := indexOf(text)
		maps.DeleteFunc(plain.Keys, func(key string, _ bool) bool { return !other.Keys[key] })
		maps.DeleteFunc(plain.leaves, func(l leaf, _ bool) bool { return !other.leaves[l] })
	}
	if len(plain.Keys) == len(whole.Keys) && len(plain.leaves) == len(whole.leaves) {
		return in, newIngredient(Part{}, Confidential)
	}
	var texts []string
	for key := range whole.Keys {
		if plain.Keys[key] {
			continue
		}
		p := splitPlace(key)
		secret.Keys[key], texts = true, append(texts, p.Last())
		if len(p.Last()) >= shortestText && !IsField(p) {
			secret.madeKeys = append(secret.madeKeys, p.Last())
		}
	}
	for l := range whole.leaves {
		if at := strings.TrimSuffix(l.at, "\n"); !plain.leaves[l] && !strings.Contains(l.value, "\n") { // a text counts line by line
			secret.Keys[at], texts = true, append(texts, l.value)
			secret.addValue(splitPlace(at), l.value)
		}
	}
	slices.Sort(texts)
	rest = Ingredient{Part{field: dataFiles, File: in.File, Data: []byte(strings.Join(texts, "\x00"))}, Confidential, func() *Index { return secret }}
	in.Data, in.Index = nil, func() *Index { return &plain }
	return in, rest
}

// splitPlace is the reverse of joined.
func splitPlace(joined string) Place {
	kind, path, _ := strings.Cut(joined, "\x00")
	return Place{kind, strings.Split(path, "\x00")}
}
