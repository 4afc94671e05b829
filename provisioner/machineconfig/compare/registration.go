package compare

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Mark is a label of a Node, or a taint if it has an Effect. Its key and value may be confidential.
type Mark struct{ Key, Value, Effect string }

// parseMark reads key=value, or key[=value]:effect, as the kubelet's flags have them.
func parseMark(text string) Mark {
	rest, effect, _ := strings.Cut(text, ":")
	key, value, _ := strings.Cut(rest, "=")
	return Mark{strings.TrimSpace(key), strings.TrimSpace(value), strings.TrimSpace(effect)}
}

func (m Mark) isTaint() bool { return m.Effect != "" }

// spelled returns the mark as kubectl takes it.
func (m Mark) spelled() string {
	switch {
	case !m.isTaint():
		return m.Key + "=" + m.Value
	case m.Value == "":
		return m.Key + ":" + m.Effect
	}
	return m.Key + "=" + m.Value + ":" + m.Effect
}

// replaces reports whether setting the mark overwrites another one.
func (m Mark) replaces(other Mark) bool { return m.Key == other.Key && m.Effect == other.Effect }

func sortMarks(marks []Mark) []Mark {
	slices.SortFunc(marks, func(a, b Mark) int { return cmp.Compare(a.spelled(), b.spelled()) })
	return slices.Compact(marks)
}

// NodeObject has the labels and taints of a Node. Taints have the form "value:effect", by their keys.
type NodeObject struct{ Labels, Taints map[string]string }

func (n NodeObject) marks() (all []Mark) {
	for key, value := range n.Labels {
		all = append(all, Mark{Key: key, Value: value})
	}
	for key, taint := range n.Taints {
		all = append(all, parseMark(key+"="+taint))
	}
	return sortMarks(all)
}

// marksOfFlag reads a flag of the kubelet, which may be repeated.
func marksOfFlag(t machineconfig.Tree, key string) (marks []Mark) {
	for text := range strings.SplitSeq(strings.Join(machineconfig.Texts(t.First(key)), ","), ",") {
		if m := parseMark(text); m.Key != "" {
			marks = append(marks, m)
		}
	}
	return sortMarks(marks)
}

func registeredLabels(t machineconfig.Tree) []Mark { return marksOfFlag(t, labelFlagKey) }

// registeredTaints prefers the flag to the config file, as the kubelet does.
func registeredTaints(t machineconfig.Tree) []Mark {
	marks := marksOfFlag(t, taintFlagKey)
	if len(marks) > 0 {
		return marks
	}
	for _, taint := range machineconfig.Items(t.First(taintListKey)) {
		marks = append(marks, Mark{machineconfig.Scalar(taint, "key"), machineconfig.Scalar(taint, "value"), machineconfig.Scalar(taint, "effect")})
	}
	return sortMarks(marks)
}

// managedMarks returns the labels and taints that Talos keeps on the Node.
func managedMarks(t machineconfig.Tree) (marks []Mark) {
	for _, key := range machineconfig.KeysOf(t.First("KubeNodeConfig.labels")) {
		marks = append(marks, Mark{Key: key})
	}
	taints := t.First("KubeNodeConfig.taints")
	for _, key := range machineconfig.KeysOf(taints) {
		taint := machineconfig.Scalar(taints, key)
		marks = append(marks, Mark{Key: key, Effect: taint[strings.LastIndex(taint, ":")+1:]})
	}
	return marks
}

func readMarks(t machineconfig.Tree) workloads.NodeMarks {
	read := func(mapping *yaml.Node) map[string]string {
		values := map[string]string{}
		for _, key := range machineconfig.KeysOf(mapping) {
			values[key] = machineconfig.Scalar(mapping, key)
		}

		return values
	}

	return workloads.NodeMarks{Labels: read(t.First("KubeNodeConfig.labels")), Taints: read(t.First("KubeNodeConfig.taints"))}
}

// Registration has labels and taints with which a kubelet would create its Node.
type Registration struct {
	marks, managed []Mark
	keys           fingerprintKeys
}

// RegistrationOf returns what a key with EffectRegistration stands for, in either form of the config. A whole document or a
// hidden name stands for both labels and taints.
func RegistrationOf(c machineconfig.Config, path string) Registration {
	s, _ := machineconfig.EffectiveSide(c, slices.Collect(input.Documents(c.Data())), effective.Hardware{}) // a config that has no form has no marks
	t, p := s.Tree, machineconfig.PlaceOf(cmp.Or(path, "KubeletConfig"))
	setting := effective.Settings(effective.Place{Kind: p.Kind, Path: p.Path})[0]
	key := strings.Join(append([]string{setting.Kind}, setting.Path...), ".")
	r := Registration{managed: managedMarks(t), keys: fingerprintKeysOf(t)}
	if key != taintFlagKey && key != taintListKey {
		r.marks = registeredLabels(t)
	}
	if key != labelFlagKey {
		r.marks = append(r.marks, registeredTaints(t)...)
	}
	return r
}

// Fingerprint is the same for the same marks. It may be stored, like those of Fingerprints.
func (r Registration) Fingerprint() string { return r.keys[0].sumOfAll(r.marks) }

// HasFingerprint reports whether a stored Fingerprint is that of these marks.
func (r Registration) HasFingerprint(stored string) bool {
	return slices.ContainsFunc(r.keys, func(k fingerprintKey) bool { return k.sumOfAll(r.marks) == stored })
}

// Fingerprints has one for each mark.
func (r Registration) Fingerprints() []string { return r.keys[0].sumOfEach(r.marks) }

// ObsoleteFingerprints has one for each mark of Obsolete, in the form of Fingerprints.
func (r Registration) ObsoleteFingerprints(node NodeObject, earlier []string) []string {
	return r.keys[0].sumOfEach(r.Obsolete(node, earlier))
}

func (k fingerprintKey) sumOfEach(marks []Mark) []string {
	all := make([]string, 0, len(marks))
	for _, m := range marks {
		all = append(all, k.sum(m.spelled()))
	}
	return all
}

func (k fingerprintKey) sumOfAll(marks []Mark) string {
	return k.sum(strings.Join(k.sumOfEach(marks), " "))
}

// Missing returns the marks that a Node lacks. A NodeObject has one taint for each key, so that one stands for its siblings.
func (r Registration) Missing(node NodeObject) []Mark {
	present := slices.DeleteFunc(node.marks(), func(m Mark) bool { return !slices.Contains(r.marks, m) })
	return slices.DeleteFunc(slices.Clone(r.marks), func(m Mark) bool {
		return slices.ContainsFunc(present, func(p Mark) bool { return p.Key == m.Key && p.isTaint() == m.isTaint() })
	})
}

// Obsolete returns the marks of a Node that have one of some earlier Fingerprints, and that the config no longer sets.
func (r Registration) Obsolete(node NodeObject, earlier []string) []Mark {
	return slices.DeleteFunc(node.marks(), func(m Mark) bool {
		had := slices.ContainsFunc(r.keys.sums(m.spelled()), func(sum string) bool { return slices.Contains(earlier, sum) })
		return !had || slices.ContainsFunc(r.marks, m.replaces) || slices.ContainsFunc(r.managed, m.replaces)
	})
}

// MarkCommand returns the command line that sets and removes marks of a Node, or "" if there are none. It hides what comes
// from a confidential source, and the values that the inventory no longer has, because their source is unknown (I9).
func (d Drift) MarkCommand(node string, set, remove []Mark) string {
	wanted := d.Whole
	if d.compared != nil {
		wanted = d.compared.wanted
	}
	show := func(text string, known bool) string {
		if text != "" && (!known || hidesName(wanted, text)) {
			return machineconfig.HiddenName
		}
		return text
	}
	current, arguments := RegistrationOf(wanted, "").marks, map[string][]string{}
	add := func(m Mark, argument string) {
		verb := map[bool]string{false: "label", true: "taint"}[m.isTaint()]
		arguments[verb] = append(arguments[verb], argument)
	}
	for _, m := range set {
		add(m, Mark{show(m.Key, true), show(m.Value, slices.Contains(current, m)), m.Effect}.spelled())
	}
	for _, m := range remove {
		add(m, strings.TrimSuffix(show(m.Key, true)+":"+m.Effect, ":")+"-")
	}
	commands := make([]string, 0, len(arguments))
	for _, verb := range slices.Sorted(maps.Keys(arguments)) {
		commands = append(commands, wording.Command(slices.Concat([]string{"kubectl", verb, "node", node, "--overwrite"}, arguments[verb])...))
	}
	return strings.Join(commands, " && ")
}
