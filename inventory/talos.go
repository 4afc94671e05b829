package inventory

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/util/release"
)

// talosMinor describes a minor version of Talos.
type talosMinor struct {
	minor    int        // the x of 1.x
	required []argument // of the kernel command line
}

// argument is a kernel argument with its required value. Talos uses the first occurrence of the
// key.
type argument struct{ key, value string }

// String returns the argument as it is written.
func (a argument) String() string {
	if a.value == "" {
		return a.key
	}
	return a.key + "=" + a.value
}

// metalArgs are required on metal. Without the platform, Talos does not know where it runs, and
// machined stops without the other two (KSPP; pkg/kernel/kspp in Talos).
var metalArgs = []argument{{"talos.platform", "metal"}, {"slab_nomerge", ""}, {"pti", "on"}}

// talosMinors are the supported versions, oldest first.
var talosMinors = []talosMinor{
	{9, metalArgs}, {10, metalArgs}, {11, metalArgs}, {12, metalArgs}, {13, metalArgs}, {14, metalArgs},
}

// supportedRange describes the versions for people.
func supportedRange() string {
	return fmt.Sprintf("v1.%d to v1.%d", talosMinors[0].minor, talosMinors[len(talosMinors)-1].minor)
}

// parseTalosVersion only accepts the spelling of Talos' tags, because the version becomes a part of URLs and images.
func parseTalosVersion(version string) (_ release.Number, valid bool) {
	number, valid := release.Parse(version)
	return number, valid && strings.HasPrefix(version, "v") && number.Build == ""
}

func talosMinorOf(version string) (talosMinor, bool) {
	number, valid := parseTalosVersion(version)
	i := slices.IndexFunc(talosMinors, func(t talosMinor) bool { return t.minor == number.Minor })
	if !valid || number.Major != 1 || i < 0 {
		return talosMinor{}, false
	}
	return talosMinors[i], true
}

func checkTalosVersion(v string) *problem {
	if _, valid := parseTalosVersion(v); !valid {
		return wrong(RuleVersion, "use a value like v1.14.1", "%q is not a Talos version", v)
	}
	if _, supported := talosMinorOf(v); !supported {
		return wrong(RuleUnsupported, "for a newer Talos, update provision: this version supports "+supportedRange(), "%q is not supported", v)
	}
	return nil
}

var kubernetesPattern = regexp.MustCompile(`^v1\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)$`)

// checkKubernetesVersion checks the form only. The plan of an upgrade says whether the node's Talos runs it.
func checkKubernetesVersion(v string) *problem {
	if !kubernetesPattern.MatchString(v) {
		return wrong(RuleVersion, "use a value like v1.36.3", "%q is not a Kubernetes version", v)
	}
	return nil
}

// argsSuffice reports missing arguments, because the machine would hang without a message that
// anybody sees.
func argsSuffice(n Node) Findings {
	if n.KernelArgs == "" {
		return nil // argsGiven reports this
	}
	missing, hint := n.missingArgs()
	if missing == "" {
		return nil
	}
	return n.report(RuleMissingArgument, "kernelArgs", hint, "%s", missing)
}

// argsGiven reports that there are no arguments at all.
func argsGiven(n Node) Findings {
	if n.KernelArgs != "" {
		return nil
	}
	missing, hint := n.missingArgs()
	if missing == "" {
		return nil
	}
	return n.reportNode(RuleMissingArgument, "install", hint, "%s is marked install, but %s", n.Name, missing)
}

// missingArgs says which arguments are missing for the node's version of Talos, and what to do. It
// returns "" if there are none, if the node is not to be installed, or if it boots a signed image.
func (n Node) missingArgs() (message, hint string) {
	version, known := talosMinorOf(n.TalosVersion)
	if !n.Install || !known || n.SecureBoot { // the signed image contains them
		return "", ""
	}
	given := make(map[string]string)
	for arg := range strings.FieldsSeq(n.KernelArgs) {
		key, value, _ := strings.Cut(arg, "=")
		if _, again := given[key]; !again {
			given[key] = value
		}
	}
	var missing []string
	for _, needed := range version.required {
		if value, has := given[needed.key]; !has || value != needed.value {
			missing = append(missing, needed.String())
		}
	}
	pronoun := "it"
	switch len(missing) {
	case 0:
		return "", ""
	case 1:
	default:
		pronoun = "them"
	}
	return fmt.Sprintf("Talos %s does not boot on metal without %s", n.TalosVersion, some(missing)),
		"add " + pronoun + " to kernelArgs, here or in a _defaults.yaml"
}
