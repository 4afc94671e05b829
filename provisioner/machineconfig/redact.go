package machineconfig

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// Label describes the config for logs and events, without any content.
func (c Config) Label() string {
	if c.text == nil {
		return "no machine config"
	}
	kind := c.MachineType()
	if kind != "controlplane" && kind != "worker" {
		kind = "other" // the value could be anything
	}
	return fmt.Sprintf("machine config (%s, %d bytes, sha256 %.12s)", kind, len(c.text.data), c.text.digest)
}

// String returns the label.
func (c Config) String() string { return c.Label() }

// Format writes the label for every verb.
func (c Config) Format(state fmt.State, _ rune) { _, _ = io.WriteString(state, c.Label()) }

// LogValue returns the label.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.Label()) }

// MarshalText returns the label, for JSON and other encodings.
func (c Config) MarshalText() ([]byte, error) { return []byte(c.Label()), nil }

// MarshalYAML returns the label.
func (c Config) MarshalYAML() (any, error) { return c.Label(), nil }

var quoted = regexp.MustCompile("(?s)\"[^\"]*\"|`[^`]*`|'[^']*'|\"[^\"]*$|`[^`]*$")

// withoutValues removes possible values from a library's message about a config, template or patch.
// It removes quoted text, and everything after the first line (I9).
func withoutValues(message string) string {
	first, _, _ := strings.Cut(message, "\n")
	return quoted.ReplaceAllString(first, "…")
}

// hidesKey reports whether a key may be a secret of the file. A missing quote or space turns a value into a key, as in
// {password:abc,def}. The words of Talos are no secret, and neither is a key that sops has left readable.
func (p Part) hidesKey(key string) bool {
	if !p.Protected || !bytes.Contains(p.Data, []byte(key)) {
		return false
	}
	o, _ := p.first(func(e Entry) bool { return e.IsKey && e.Node.Value == key }) // a JSON patch has it in a path
	if IsField(Place{cmp.Or(o.Kind, MainKind), []string{key}}) {
		return false
	}
	stored, _ := readFile(p.File) // a command has no file
	return !input.Encrypted(stored) || !bytes.Contains(stored, []byte(key))
}

// values are the values of a config. Each of them may be secret.
type values []string

// valuesIn collects the values. It leaves out what Talos calls a version, a kind or a type, because
// these are not secret, and its messages contain the same words.
func valuesIn(data []byte) values {
	documents, err := DocumentsOf(data)
	if err != nil {
		return nil
	}
	var found values
	collect := func(e Entry) bool {
		isValue := !e.IsKey && e.Node.Kind == yaml.ScalarNode && e.Node.ShortTag() != "!!bool" && e.Node.Value != ""
		if isValue && !slices.Contains([]string{"apiVersion", "kind", "type", "version"}, e.Last()) {
			found = append(found, e.Node.Value)
		}
		return true
	}
	for _, d := range documents {
		WalkEntries(Place{}, d.Root, 0, collect)
	}
	return found
}

var (
	inQuotes  = regexp.MustCompile(`(?s)"(?:\\.|[^"\\])*("|$)|'[\w.]+'`)
	fieldName = regexp.MustCompile(`^[A-Za-z.]+$`)
)

// hiddenIn removes the config's values from a message of Talos (I9). It hides quoted text unless it
// is the name of a field, every word that is a value, and everything with digits or punctuation
// that is a part of one.
func (v values) hiddenIn(message string) string {
	for _, value := range v {
		if strings.ContainsAny(value, " \n") {
			message = strings.ReplaceAll(message, value, "…")
		}
	}
	first, _, _ := strings.Cut(message, "\n")
	first = inQuotes.ReplaceAllStringFunc(first, func(quoted string) string {
		word := strings.Trim(quoted, `"'`)
		if !fieldName.MatchString(word) || v.has(word) {
			return "…"
		}
		return word
	})
	words := strings.Split(first, " ")
	for i, word := range words {
		bare := strings.Trim(word, ",:;()[]")
		if len(bare) > 2 && (slices.Contains(v, bare) || !fieldName.MatchString(bare) && v.has(bare)) {
			words[i] = strings.Replace(word, bare, "…", 1)
		}
	}
	return strings.Join(words, " ")
}

// has reports whether a text is a value or a part of one.
func (v values) has(text string) bool {
	return slices.ContainsFunc(v, func(value string) bool { return strings.Contains(value, text) })
}
