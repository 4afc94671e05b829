package machineconfig

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/memo"
)

// Change is a key that differs, with those of its values that are known not to be secret. It is for the output of
// a command, and never belongs into an event, a log or the state (I9).
type Change struct {
	Key
	// SetBy are the sources that set or remove the key: files, with their line if it is known, commands, or the inventory.
	SetBy []string `json:"setBy,omitempty"`
	// Diff are lines of YAML. Each begins with "-" for the running config, "+" for the wanted one, or a space for both.
	Diff []string `json:"diff,omitempty"`
}

// compared is what Compare has found. It is behind a pointer, so that formatting a Drift never prints a value.
type compared struct {
	running, wanted Config
	// written are the differences between the texts, and found those that have a key.
	written, found              []difference
	needsVersion, needsHardware bool
	key                         fingerprintKey
}

// Differ describes drifts with their values. Nodes with the same change share the work and the lines. The zero Differ is
// ready to use. It is not safe for concurrent use.
type Differ struct{ known map[memo.Key][][]string }

// Changes returns a change for each key of a drift.
func (v *Differ) Changes(d Drift) []Change {
	if len(d.Keys) == 0 {
		return nil
	}
	changes := make([]Change, 0, len(d.Keys))
	for _, k := range d.Keys {
		changes = append(changes, Change{Key: k})
	}
	c := d.compared
	if c == nil || len(c.found) == 0 || len(c.found) != len(changes)-min(1, d.Keys[len(d.Keys)-1].Moved) { // a caller may have replaced the keys
		return changes
	}
	signature := c.signature()
	if v.known == nil {
		v.known = map[memo.Key][][]string{}
	}
	if v.known[signature] == nil {
		v.known[signature] = c.diffs(d.Whole)
	}
	for i, found := range c.found {
		changes[i].SetBy, changes[i].Diff = c.wanted.setBy(found), v.known[signature][i]
	}
	return changes
}

// signature is the same for nodes with the same differences and the same secrets.
func (c *compared) signature() memo.Key {
	var inputs [][]byte
	for _, d := range c.found {
		inputs = append(inputs, []byte(d.joined()), []byte(d.name), []byte(canonical(d.before)), []byte(canonical(d.after)))
	}
	for _, in := range c.wanted.ingredients() {
		if in.secrecy == confidential || in.secrecy == enclosed {
			inputs = append(inputs, in.data)
		}
	}
	return memo.KeyOf(inputs...)
}

// diffs returns the lines of each difference. whole is the wanted config as it was compared.
func (c *compared) diffs(whole Config) [][]string {
	before, _ := documentsOf(c.running.Data()) // both were read before
	after, _ := documentsOf(whole.Data())
	s := newScreen(c.wanted, slices.Concat(before, after))
	all := make([][]string, 0, len(c.found))
	for _, d := range c.found {
		if d.implied {
			all = append(all, unified(c.lines(s, d, d.before), c.lines(s, d, d.after)))
		} else {
			all = append(all, unified(c.side(s, before, d), c.side(s, after, d)))
		}
	}
	return all
}

// side returns the lines that one config has for a difference.
func (c *compared) side(s screen, t tree, d difference) []yamlLine {
	i := t.index(d.id())
	if i < 0 || canonical(find(t[i].root, d.path...)) == "" {
		return nil
	}
	if value := find(t[i].reading().root, d.path...); value != nil {
		return c.lines(s, d, value)
	}
	hidden := hiddenLine(find(t[i].root, d.path...))
	if len(d.path) > 0 {
		hidden = hidden.after(c.shownKey(d) + ": ")
	}
	return []yamlLine{hidden}
}

// lines returns a value of a difference with its key.
func (c *compared) lines(s screen, d difference, value *yaml.Node) []yamlLine {
	switch {
	case value == nil:
		return nil
	case len(d.path) == 0:
		return s.mapping(d.place, value)
	}
	return s.member(d.place, c.shownKey(d), value)
}

func (c *compared) shownKey(d difference) string {
	if c.wanted.hidesKey(d.place) {
		return hiddenName
	}
	return d.last()
}
