package migrate

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// The changes that a migration makes on purpose. They are listed like those that the canonical form marks as inherent.
const (
	etcFileMount      = "EtcFileConfig.(mount point)"
	jwtAuthenticators = authenticationKind + ".configuration.jwt"
)

// expectEtcFiles expects a document in place of each item of machine.files that has become one.
func (o *outcome) expectEtcFiles() {
	const kind = "EtcFileConfig"
	place := canonical.Place{Kind: canonical.Legacy, Path: strings.Split(patches.Files, ".")}
	files := valueAt(o.expected.Find(place.Kind, ""), place.Path...)
	if files == nil {
		return
	}
	left := &yaml.Node{Kind: yaml.SequenceNode}
	for _, item := range files.Content {
		name := strings.TrimPrefix(textAt(item, "path"), "/etc/")
		document := o.form.Find(kind, name)
		if document == nil || o.expected.Find(kind, name) != nil || !isSameFile(item, document) {
			left.Content = append(left.Content, item)
			continue
		}
		o.expected = append(slices.Clip(o.expected), canonical.Document{Kind: kind, Name: name, Root: document})
		o.inherent = append(o.inherent, etcFileMount)
	}
	if len(left.Content) == 0 {
		left = nil
	}
	o.expected = o.expected.With(place, left)
}

func isSameFile(item, document *yaml.Node) bool {
	permissions, _ := strconv.ParseUint(textAt(item, "permissions"), 0, 32) // an absent one is 0 in both forms
	mode, _ := strconv.ParseUint(textAt(document, "mode"), 0, 32)
	return textAt(item, "op") == "overwrite" && permissions == mode && textAt(item, "content") == textAt(document, "contents")
}

// expectAuthenticationFile expects the KubeAuthenticationConfig in place of the flags that it replaces.
func (o *outcome) expectAuthenticationFile() {
	removeFlag := func(name string) {
		o.expected = o.expected.With(canonical.Place{Kind: serverKind, Path: []string{"extraArgs", name}}, nil)
	}
	removeFlag("anonymous-auth") // the form has its value in the file as well
	list := o.node.authenticators()
	if list == nil {
		return
	}
	for name := range o.node.oidcFlags() {
		removeFlag("oidc-" + name)
	}
	o.expected = o.expected.With(canonical.Place{Kind: authenticationKind, Path: []string{"configuration", "jwt"}}, list)
	o.inherent = append(o.inherent, jwtAuthenticators)
}

// mergedKeys are those that v1alpha1 merges across patches, whereas their documents take the last value.
var mergedKeys = []string{"machine.network.searchDomains", "machine.baseRuntimeSpecOverrides", "machine.install.diskSelector"}

// describeLostMerges names each such key that two patches of a node may set. The comparison cannot cover every branch of a
// template, or every combination of layers.
func (a *attempt) describeLostMerges() (notes []string) {
	for _, key := range mergedKeys {
		path := strings.Split(key, ".")
		if a.kept.hasSection(patches.SectionAt(canonical.Legacy, path)) {
			continue
		}
		setsKey := regexp.MustCompile(`(?ms)^machine:(?:[^\n]|\n[^-])*\b` + path[len(path)-1] + ":")
		setting := slices.DeleteFunc(slices.Clone(a.files), func(f *file) bool { return !setsKey.Match(f.Text) })
		isForOneNode := func(f *file) bool { return strings.Contains(f.Reference.Written, ".name") }
		if len(setting) < 2 || !slices.ContainsFunc(setting, func(f *file) bool { return !isForOneNode(f) }) {
			continue
		}
		notes = append(notes, fmt.Sprintf("%s, such as %s and %s, set %s. Talos merged their values, but with its document the last patch wins. "+
			"Your nodes keep their values. For a node with other labels or data, that patch must repeat the earlier ones.",
			english.Plural(len(setting), "patch", "patches"), setting[0].name(), setting[1].name(), key))
	}
	return notes
}
