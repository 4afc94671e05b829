// Package generated handles the settings file that `provision serve config` writes for a daemon. The file records what it was
// made from. A rerun can then tell an operator's edit from a change in the repository, and the daemon can report such a change.
package generated

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/input"
)

const (
	header = "# Written by `provision serve config`, which keeps your edits when it runs again.\n"
	// releasedHeader begins the files that have no Origin.
	releasedHeader = "# Written by `provision serve config`, which replaces this file when it runs again.\n"
	originPrefix   = "# origin: "

	// AllowKey is merged by its entries, because most of them come from the inventory.
	AllowKey = "serve.git.allow"
)

var (
	originLine = regexp.MustCompile(`(?m)^` + originPrefix + `(.*)\n`)
	headerLine = regexp.MustCompile(`(?m)^(` + regexp.QuoteMeta(header) + `|` + regexp.QuoteMeta(releasedHeader) + `)`)
)

// Origin is what a file was generated from. It is stored in a comment of the file, so its JSON is stable.
type Origin struct {
	// Dir is the directory in which the command ran, and Flags are those of its flags that find its input.
	Dir   string   `json:"dir,omitempty"`
	Flags []string `json:"flags,omitempty"`
	// Pulls means that Dir is in a clone of the daemon's remote, and not in the remote itself.
	Pulls bool `json:"pulls,omitempty"`
	// Source is the settings file that was read, from the top of the repository. It is empty if the repository does not have it.
	Source string `json:"source,omitempty"`
	// Keys are the settings of the file that was read. Uncommitted are those that the repository had otherwise.
	Keys        Digests  `json:"keys"`
	Uncommitted []string `json:"uncommitted,omitempty"`
	// Allowed has the digests of the allowlist entries that the command wrote.
	Allowed []string `json:"allowed,omitempty"`
}

// File is a generated settings file.
type File struct {
	Path string
	Text []byte
	// Origin has no Keys if a release without origins wrote the file.
	Origin Origin
}

// Read returns false for a file that somebody else wrote.
func Read(path string) (f File, isGenerated bool, err error) {
	f.Path = path
	text, err := input.Settings.Read(path)
	if err != nil {
		return File{}, false, err
	}
	f.Text = text.Data
	if line := originLine.FindSubmatch(f.Text); line != nil && json.Unmarshal(line[1], &f.Origin) != nil {
		f.Origin = Origin{}
	}
	return f, headerLine.Match(f.Text), nil
}

// Format returns the text of a file with these settings.
func Format(o Origin, settings []byte) ([]byte, error) {
	line, err := json.Marshal(o)
	return slices.Concat([]byte(header+originPrefix), line, []byte("\n"), withoutHeader(settings)), err
}

func withoutHeader(text []byte) []byte {
	return bytes.TrimLeft(headerLine.ReplaceAll(originLine.ReplaceAll(text, nil), nil), "\n")
}

// Digests has a digest of each setting that a file has, by its key. The values are as written, so a relative path is the same
// in every clone.
type Digests map[string]string

// DigestsOf only parses text, which may come from any commit. It ignores unknown keys.
func DigestsOf(text []byte) (Digests, error) {
	values, err := valuesOf(text)
	digests := make(Digests, len(values))
	for key, node := range values {
		var value any
		if err := node.Decode(&value); err != nil {
			return nil, fmt.Errorf("read %s: %w", key, err)
		}
		digests[key] = digest(fmt.Sprintf("%#v", value))
	}
	return digests, err
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:4])
}

// Differing returns the keys that one of the two lacks, or has with another value.
func (d Digests) Differing(other Digests) []string {
	return slices.DeleteFunc(settings.Keys(), func(key string) bool { return d[key] == other[key] })
}

// valuesOf returns the settings that a file has, by their keys.
func valuesOf(text []byte) (map[string]*yaml.Node, error) {
	var top map[string]yaml.Node
	root, err := settings.Parse(settings.DefaultFile, text)
	if root != nil {
		err = root.Decode(&top)
	}
	if err != nil {
		return nil, err
	}
	values := map[string]*yaml.Node{}
	for _, key := range settings.Keys() {
		names := strings.Split(key, ".")
		node := top[names[0]]
		for _, name := range names[1:] {
			var section map[string]yaml.Node
			if !node.IsZero() && node.Decode(&section) != nil {
				return nil, fmt.Errorf("the section of %s is not a mapping", key)
			}
			node = section[name]
		}
		if !node.IsZero() && node.Tag != "!!null" {
			values[key] = &node
		}
	}
	return values, nil
}
