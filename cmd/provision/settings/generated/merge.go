package generated

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
)

// changedIn returns the keys that a source has changed since the file was generated from it. Without an origin, these are the
// source's keys that the file has otherwise, apart from the paths that were made absolute.
func (f File) changedIn(source []byte) ([]string, error) {
	now, err := DigestsOf(source)
	if err != nil || f.Origin.Keys != nil {
		return f.Origin.Keys.Differing(now), err
	}
	own, err := DigestsOf(f.Text)
	if err != nil {
		return nil, err
	}
	values, err := valuesOf(f.Text)
	return slices.DeleteFunc(own.Differing(now), func(key string) bool {
		return now[key] == "" || key == AllowKey || values[key] != nil && hasAbsolutePath(values[key])
	}), err
}

func hasAbsolutePath(n *yaml.Node) bool {
	return filepath.IsAbs(n.Value) || slices.ContainsFunc(n.Content, hasAbsolutePath)
}

// Outdated returns the keys in which the file does not follow the committed source. An edit of the file is a choice, and
// does not count.
func (f File) Outdated(committed []byte) ([]string, error) {
	changed, err := f.changedIn(committed)
	if err != nil {
		return nil, err
	}
	wanted, _ := DigestsOf(committed) // it was parsed above
	own, err := DigestsOf(f.Text)
	return slices.DeleteFunc(changed, func(key string) bool {
		return own[key] == wanted[key] || strings.HasPrefix(key, "client.") || slices.Contains(f.Origin.Uncommitted, key)
	}), err
}

// Merge returns the file with the keys that the source has changed since. resolved is the source with absolute paths.
func (f File) Merge(source []byte, resolved settings.Document) (settings.Document, error) {
	merged, err := settings.ReadDocument(f.Path)
	if err != nil {
		return merged, err
	}
	changed, err := f.changedIn(source)
	if err != nil {
		return merged, err
	}
	text, err := resolved.Bytes()
	if err != nil {
		return merged, err
	}
	values, err := valuesOf(text)
	if f.Origin.Keys == nil { // it is not known whether a path has changed, and such a file was replaced as a whole
		changed = slices.DeleteFunc(settings.Keys(), func(key string) bool { return values[key] == nil })
	}
	for _, key := range changed {
		merged.Set(key, withoutAliases(values[key]))
	}
	return merged, err
}

// withoutAliases makes a value independent of the anchors of its document.
func withoutAliases(n *yaml.Node) *yaml.Node {
	if n == nil {
		return nil
	}
	if n.Kind == yaml.AliasNode {
		return withoutAliases(n.Alias)
	}
	plain := *n
	plain.Anchor, plain.Content = "", make([]*yaml.Node, len(n.Content))
	for i, child := range n.Content {
		plain.Content[i] = withoutAliases(child)
	}
	return &plain
}

// DigestEntries returns the value of Origin.Allowed.
func DigestEntries(allowed allowlist.Allowed) (digests []string) {
	for _, field := range slices.Sorted(maps.Keys(allowed)) {
		for _, entry := range allowed[field] {
			digests = append(digests, digest(field+" "+entry))
		}
	}
	return digests
}

// AddedEntries returns those of the file's allowlist that an operator has added. Without an origin, only limits are known to be.
func (f File) AddedEntries(present, generated allowlist.Allowed) allowlist.Allowed {
	added := allowlist.Allowed{}
	for field, entries := range present {
		if f.Origin.Keys == nil && (present.Limits()[field] == nil || generated[field] != nil) {
			continue
		}
		for _, entry := range entries {
			if !slices.Contains(f.Origin.Allowed, digest(field+" "+entry)) {
				added[field] = append(added[field], entry)
			}
		}
	}
	return added
}

// Diff returns how the settings of a new text differ from the file's, as a unified diff without the secrets.
func (f File) Diff(text []byte, secrets []string) string {
	diff := wording.Diff(f.Path, string(withoutHeader(f.Text)), string(withoutHeader(text)), wording.UsualContext)
	for _, secret := range slices.Backward(slices.Sorted(slices.Values(secrets))) { // one may begin with another
		if secret != "" {
			diff = strings.ReplaceAll(diff, secret, "[hidden]")
		}
	}
	return diff
}
