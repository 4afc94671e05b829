package components

import (
	_ "embed" // for the table
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

//go:generate go run -C ../../../../tools/kubeoptions . -first 30 -last 38 -o ../../provisioner/job/rollout/components/removed.txt
//go:embed removed.txt
var removedText string

// option is a feature gate, a value of one, an admission plugin, or a flag, whose kind is its component.
type option struct{ kind, name string }

const kindGate, kindAdmission = "gate", "admission"

// removals has the minor versions of Kubernetes that removed an option. It has every gate, removed or not.
var removals = sync.OnceValue(func() map[option][]int {
	table := map[option][]int{}
	for line := range strings.Lines(removedText) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Fields(line)
		minors := make([]int, len(fields)-2)
		for i := range minors {
			minors[i], _ = strconv.Atoi(fields[2+i]) // the generator writes only numbers
		}
		table[option{fields[0], fields[1]}] = minors
	}
	return table
})

// covered returns the first and the last minor version that the table knows.
func covered() (first, last int) {
	minors := removals()[option{"minors", "covered"}]
	return minors[0], minors[1]
}

// removedIn returns the minor version that removes the option on the way between two versions, or 0.
func (o option) removedIn(from, to release.Version) int {
	for _, minor := range removals()[o] {
		if from.Minor < minor && minor <= to.Minor {
			return minor
		}
	}
	return 0
}

// setting is an option as a component has it.
type setting struct {
	option
	value bool   // of a gate
	text  string // never with the value of any other flag, which may be a secret
}

// settingsOf returns the options in the arguments and in the config file of a component.
func settingsOf(c talos.Component, spec talos.ComponentSpec) []setting {
	var found []setting
	for _, arg := range spec.Args {
		flag, list, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		if slices.Contains(spec.TalosFlags, flag) {
			continue
		}
		flag = strings.ReplaceAll(flag, "_", "-") // as Kubernetes does
		found = append(found, setting{option: option{string(c), flag}, text: "--" + flag})
		for _, item := range strings.FieldsFunc(strings.Join(strings.Fields(list), ""), func(r rune) bool { return r == ',' }) {
			switch text := "--" + flag + "=" + item; flag {
			case "feature-gates":
				name, value, _ := strings.Cut(strings.TrimPrefix(item, "kube:"), "=")
				on, _ := strconv.ParseBool(value) // the component runs, so it is valid
				found = append(found, setting{option{kindGate, name}, on, text})
			case "enable-admission-plugins", "disable-admission-plugins", "admission-control":
				found = append(found, setting{option: option{kindAdmission, item}, text: text})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(spec.FeatureGates)) {
		found = append(found, setting{option{kindGate, name}, spec.FeatureGates[name], "featureGates." + name + " in its config"})
	}
	return found
}

// optionFindings reports the options with which a component would not start, and the gates for which that is unknown.
func optionFindings(cluster, node string, c talos.Component, spec talos.ComponentSpec, from, to release.Version) []finding.Finding {
	if from.Minor >= to.Minor {
		return nil
	}
	first, last := covered()
	settings := settingsOf(c, spec)
	// A gate is locked as in the version that a component emulates.
	emulates := slices.ContainsFunc(settings, func(s setting) bool { return s.name == "emulated-version" })
	var gone, unchecked []string
	for _, s := range settings {
		_, listed := removals()[s.option]
		locked := option{s.kind, fmt.Sprint(s.name, "=", s.value)}.removedIn(from, to)
		switch removed := s.removedIn(from, to); {
		case removed > 0:
			gone = append(gone, fmt.Sprintf("%s (removed in 1.%d)", s.text, removed))
		case locked > 0 && !emulates:
			gone = append(gone, fmt.Sprintf("%s (locked to %t in 1.%d)", s.text, !s.value, locked))
		case s.kind == kindGate && (!listed || locked > 0 || from.Minor < first || to.Minor > last):
			unchecked = append(unchecked, s.name)
		case s.option == option{string(talos.Kubelet), "config-dir"}:
			unchecked = append(unchecked, "any in the files of --config-dir")
		}
	}
	var found []finding.Finding
	if len(gone) > 0 {
		f := finding.Find(finding.CodeObsolete, node, "%s %s would not start with %s", c, to, strings.Join(gone, ", "))
		found = append(found, variant(f, finding.ScopeRun, "remove these settings from the machine config, and run "+advice.ConfigApply.Of(cluster).Inline()+" before the upgrade"))
	}
	if len(unchecked) > 0 {
		f := finding.Find(finding.CodeObsoleteUnknown, node, "these feature gates of %s are unchecked for %s: %s", c, to, strings.Join(unchecked, ", "))
		found = append(found, variant(f, finding.ScopeNote, fmt.Sprintf("check them in the Kubernetes changelog; this version of provision has the gate lists of 1.%d to 1.%d", first, last)))
	}
	return found
}
