package allowlist

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// Needed returns the least entries with which Refusals accepts the nodes. workdir is the daemon's working directory.
func Needed(repository, folder, workdir string, nodes []inventory.Node) Allowed {
	needed := Allowed{}
	Allowed{}.eachRefused(fields, repository, folder, nodes, func(f field, _ node, v value) {
		if entry := f.kind.entry(v, repository, workdir); entry != "" {
			needed[f.path] = append(needed[f.path], entry)
		}
	})
	return needed.With(nil)
}

// entry returns what allows one value and no other, or "" if it is not known.
func (k kind) entry(v value, repository, workdir string) string {
	switch {
	case v.err != nil:
		return ""
	case k == key:
		return anything
	case k == program:
		words := make([]string, len(v.words))
		for i, word := range v.words {
			words[i] = quoted(word)
		}
		return strings.Join(words, " ")
	case !k.path:
		return v.words[0]
	case v.relative && within(repository, v.words[0]):
		return digestOf(v.words[0]) // its path changes with each commit
	case filepath.IsAbs(v.words[0]):
		return filepath.Clean(v.words[0])
	}
	return filepath.Join(workdir, v.words[0])
}

// quoted returns a word as secret.Words reads it.
func quoted(word string) string {
	if word != "" && !strings.ContainsAny(word, `'"`) && !strings.ContainsFunc(word, unicode.IsSpace) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'"'"'`) + "'"
}

var digestEntry = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

// digestOf returns the entry that allows a file of the repository with its present content, or "".
func digestOf(path string) string {
	data := contentOf(path)
	if data == nil {
		return ""
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256(data))
}

// contentOf returns nil for what is no readable file.
func contentOf(path string) []byte {
	data, _ := input.Manifests.ReadBytes(path) // no kind may be larger
	return data
}

// With returns the entries of both, sorted.
func (a Allowed) With(more Allowed) Allowed {
	all := Allowed{}
	for _, one := range []Allowed{a, more} {
		for path, entries := range one {
			all[path] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all[path], entries))))
		}
	}
	return all
}

// Limits returns the entries that limit where secrets are sent. Without them, more would be allowed.
func (a Allowed) Limits() Allowed {
	limits := Allowed{}
	for _, f := range fields {
		if f.kind.destination && len(a[f.path]) > 0 {
			limits[f.path] = a[f.path]
		}
	}
	return limits
}

// UsesSops reports whether commits may have files decrypted.
func (a Allowed) UsesSops() bool { return len(a[sopsField]) > 0 }

// HostFiles returns the files of the host that the entries name.
func (a Allowed) HostFiles() (files []string) {
	for _, f := range fields {
		if f.kind.path {
			files = append(files, slices.DeleteFunc(slices.Clone(a[f.path]), func(entry string) bool { return !filepath.IsAbs(entry) })...)
		}
	}
	return files
}

// YAML returns the entries as the value of serve.git.allow.
func (a Allowed) YAML() *yaml.Node {
	mapping := &yaml.Node{Kind: yaml.MappingNode}
	for _, path := range slices.Sorted(maps.Keys(a)) {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, entry := range a[path] {
			list.Content = append(list.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: entry})
		}
		mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: path}, list)
	}
	return mapping
}
