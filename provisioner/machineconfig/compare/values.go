package compare

import (
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/machineconfig"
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
	running, wanted machineconfig.Config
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
		changes[i].SetBy, changes[i].Diff = setBy(c.wanted, found), v.known[signature][i]
	}
	return changes
}

// signature is the same for nodes with the same differences and the same secrets.
func (c *compared) signature() memo.Key {
	var inputs [][]byte
	for _, d := range c.found {
		inputs = append(inputs, []byte(d.Joined()), []byte(d.name), []byte(machineconfig.Canonical(d.before)), []byte(machineconfig.Canonical(d.after)))
	}
	for _, in := range c.wanted.Ingredients() {
		if in.Secrecy == machineconfig.Confidential || in.Secrecy == machineconfig.Enclosed {
			inputs = append(inputs, in.Data)
		}
	}
	return memo.KeyOf(inputs...)
}

// diffs returns the lines of each difference. whole is the wanted config as it was compared.
func (c *compared) diffs(whole machineconfig.Config) [][]string {
	before, _ := machineconfig.DocumentsOf(c.running.Data()) // both were read before
	after, _ := machineconfig.DocumentsOf(whole.Data())
	s := machineconfig.NewScreen(c.wanted, slices.Concat(before, after))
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
func (c *compared) side(s machineconfig.Screen, t machineconfig.Tree, d difference) []yamlLine {
	i := t.Index(d.id())
	if i < 0 || machineconfig.Canonical(machineconfig.Find(t[i].Root, d.Path...)) == "" {
		return nil
	}
	if value := machineconfig.Find(t[i].Reading().Root, d.Path...); value != nil {
		return c.lines(s, d, value)
	}
	hidden := hiddenLine(machineconfig.Find(t[i].Root, d.Path...))
	if len(d.Path) > 0 {
		hidden = hidden.after(c.shownKey(d) + ": ")
	}
	return []yamlLine{hidden}
}

// lines returns a value of a difference with its key.
func (c *compared) lines(s machineconfig.Screen, d difference, value *yaml.Node) []yamlLine {
	switch {
	case value == nil:
		return nil
	case len(d.Path) == 0:
		return mapping(s, d.Place, value)
	}
	return member(s, d.Place, c.shownKey(d), value)
}

func (c *compared) shownKey(d difference) string {
	if hidesKey(c.wanted, d.Place) {
		return machineconfig.HiddenName
	}
	return d.Last()
}
