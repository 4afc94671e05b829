package migrate

import (
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// implied are the words that v1alpha1 implies, and that no patch needs to have.
var implied = regexp.MustCompile(`^(|true|false|\$patch|delete|NoSchedule|node-role\.kubernetes\.io/control-plane|off|stable|node|rbac|Node|RBAC|other NICs|default|audit\.k8s\.io/v1|Policy|Metadata|node\.kubernetes\.io/exclude-from-external-load-balancers|PodSecurity|EPHEMERAL|24|64)$`)

// isWritten reports whether a text is known not to be secret, because the repository has it in plain text.
func (c *cluster) isWritten(text string) bool {
	return implied.MatchString(text) || slices.ContainsFunc(c.files, func(f *file) bool {
		return !f.Protected && f.fixed == "" && strings.Contains(string(f.Text), text)
	})
}

// mayHaveSecrets reports whether the filled text may have values that the repository lacks in plain text.
func (f *file) mayHaveSecrets() bool {
	readsData := slices.ContainsFunc(f.readers, func(n *node) bool { return len(n.DataReferences()) > 0 })
	return f.Protected || filepath.IsAbs(f.Reference.Written) || f.Template && readsData
}

var fieldName = regexp.MustCompile(`^[a-z]{2,12}([A-Z][A-Za-z]{1,12}){0,5}$`)

// isPublic reports whether an edit may go into a plain file (I9).
func (c *cluster) isPublic(e edit) bool {
	if e.kind == encryptionKind { // its only edit is a constant
		return true
	}
	if !slices.ContainsFunc(c.files, (*file).mayHaveSecrets) { // canWrite has left out the values of the bundle
		return true
	}
	values := scalarsOf(e.value, false)
	return c.isWritten(e.name) && !slices.ContainsFunc(scalarsOf(nest(e.path, e.value), true), func(s *yaml.Node) bool {
		return !c.isWritten(s.Value) && (slices.Contains(values, s) || !fieldName.MatchString(s.Value))
	})
}

// nameOf returns the name of a setting, without the keys that may be secret.
func (c *cluster) nameOf(change canonical.Change) string {
	hide := func(key string) string {
		if fieldName.MatchString(key) || strings.HasPrefix(key, "(") || c.isWritten(key) || !slices.ContainsFunc(c.files, func(f *file) bool { return f.Protected || f.Template }) {
			return key
		}
		return patches.Hidden
	}
	change.Name, change.Path = hide(change.Name), slices.Clone(change.Path)
	for i, key := range change.Path {
		change.Path[i] = hide(key)
	}
	return change.String()
}

func messageOf(n *node, err error) string {
	text := err.Error()
	if p, is := errors.AsType[*machineconfig.Problem](err); is {
		text = p.Finding.Message
	}
	return strings.ReplaceAll(text, n.ID(), "the node")
}

// hideSecrets replaces the values that Talos redacts, and logins in URLs.
func (a *attempt) hideSecrets(text string) string {
	const shortest = 4 // a shorter one would also be found in other words, which would give it away
	for _, value := range a.secrets() {
		if len(value) >= shortest {
			text = secret.Hide(text, value, "(hidden)")
		} else {
			text = regexp.MustCompile(`(: ['"]?)`+regexp.QuoteMeta(value)+`\b`).ReplaceAllString(text, "$1(hidden)")
		}
	}
	return canonical.LoginInURL.ReplaceAllString(text, "://(hidden)@")
}

// secrets returns each line of the values that Talos redacts in a plain patch, in either form.
func (a *attempt) secrets() (lines []string) {
	for _, f := range a.files {
		after, _ := patches.Migration{}.Apply(string(f.Filled))
		for d := range input.Documents(slices.Concat(f.Filled, []byte("\n---\n"+after.Text))) {
			if !f.Protected && d.Err == nil {
				lines = append(lines, redactedIn(d)...)
			}
		}
	}
	slices.SortFunc(lines, func(x, y string) int { return len(y) - len(x) })
	return lines
}

func redactedIn(d input.Document) (lines []string) {
	redactor, err := canonical.NewRedactor(d.Text)
	if err != nil {
		return nil
	}
	valuesOf := func(text []byte, _ error) (values []string) {
		for d := range input.Documents(text) {
			for _, s := range scalarsOf(d.Root, false) {
				values = append(values, s.Value)
			}
		}
		return values
	}
	left := valuesOf(redactor.Redacted())
	for i, value := range valuesOf(redactor.Plain()) {
		if i >= len(left) || left[i] != value {
			lines = append(lines, strings.FieldsFunc(value, func(r rune) bool { return r == '\n' })...)
		}
	}
	return lines
}

// outline returns some documents of a secret patch with only their kinds and first keys.
func outline(text []byte, wanted func(kind string) bool) string {
	var documents []string
	for d := range input.Documents(text) {
		kind := valueAt(d.Root, "kind")
		if kind == nil || !wanted(kind.Value) {
			continue
		}
		root := mapping()
		for pair := range slices.Chunk(d.Root.Content, 2) {
			if value := pair[1]; pair[0].Value == "kind" || pair[0].Value == "apiVersion" {
				root.Content = append(root.Content, pair[0], value)
			} else {
				root.Content = append(root.Content, pair[0], scalar(patches.Hidden))
			}
		}
		documents = append(documents, encode(root))
	}
	return strings.Join(documents, "---\n")
}
