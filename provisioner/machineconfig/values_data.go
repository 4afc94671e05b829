package machineconfig

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// dataFiles is the field of the ingredients that hold secret data.
const dataFiles = "dataFiles"

// withoutSecretData hides the secret data, and what templates have made of it, in a message about the config (I9).
func (c Config) withoutSecretData(message string) string {
	if r := c.of().recipe; r == nil || !slices.ContainsFunc(r.data, func(source dataSource) bool { return source.file != "" }) {
		return message
	}
	var texts []string
	for _, in := range c.ingredients() {
		if in.field == dataFiles {
			texts = slices.AppendSeq(texts, maps.Keys(in.index().texts))
		}
	}
	slices.SortFunc(texts, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	for _, text := range texts {
		message = strings.ReplaceAll(message, text, hiddenName)
	}
	return message
}

// rateData returns the secret files of a node's data as ingredients, and which of its sources they are.
func (r *recipe) rateData(around repository) (files []ingredient, isSecret []bool) {
	for _, source := range r.data {
		secret := source.file != "" && (source.protected || around.keepsOut(source.file))
		if isSecret = append(isSecret, secret); secret {
			files = append(files, newIngredient(source.part, confidential))
		}
	}
	return files, isSecret
}

// divide divides what a template has made into the part that it also makes without knowing the secret data, and
// a confidential rest. So it does not matter what functions have made of a secret. If the template fails with a stand-in,
// all of it is confidential.
func (in ingredient) divide(d nodeData, isSecret []bool) (known, rest ingredient) {
	whole := in.index()
	plain, secret := *whole, newIndex()
	plain.keys, plain.leaves, secret.partial = maps.Clone(whole.keys), maps.Clone(whole.leaves), whole.partial
	for set := range standIns {
		text, _ := in.refill(d.standingIn(set, isSecret))
		other := indexOf(text)
		maps.DeleteFunc(plain.keys, func(key string, _ bool) bool { return !other.keys[key] })
		maps.DeleteFunc(plain.leaves, func(l leaf, _ bool) bool { return !other.leaves[l] })
	}
	if len(plain.keys) == len(whole.keys) && len(plain.leaves) == len(whole.leaves) {
		return in, newIngredient(part{}, confidential)
	}
	var texts []string
	for key := range whole.keys {
		if !plain.keys[key] {
			secret.keys[key], texts = true, append(texts, splitPlace(key).last())
		}
	}
	for l := range whole.leaves {
		if at := strings.TrimSuffix(l.at, "\n"); !plain.leaves[l] && !strings.Contains(l.value, "\n") { // a text counts line by line
			secret.keys[at], texts = true, append(texts, l.value)
			secret.addValue(splitPlace(at), l.value)
		}
	}
	slices.Sort(texts)
	rest = ingredient{part{field: dataFiles, file: in.file, data: []byte(strings.Join(texts, "\x00"))}, confidential, func() *index { return secret }}
	in.data, in.index = nil, func() *index { return &plain }
	return in, rest
}

// splitPlace is the reverse of joined.
func splitPlace(joined string) place {
	kind, path, _ := strings.Cut(joined, "\x00")
	return place{kind, strings.Split(path, "\x00")}
}
