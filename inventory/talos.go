package inventory

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/talos-provision/provision/inventory/release"
)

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

// listTalosMinors returns the x of each allowed version 1.x, oldest first. The last one is untested.
func listTalosMinors() (minors []int) {
	for _, t := range release.ListTalosMinors() {
		minors = append(minors, t.Minor)
	}

	return append(minors, release.NewestTalos().Minor+1)
}

// supportedRange describes the versions for people.
func supportedRange() string {
	minors, newest := listTalosMinors(), release.NewestTalos().Minor

	return fmt.Sprintf("v1.%d to v1.%d, or the untested v1.%d", minors[0], newest, newest+1)
}

// parseTalosVersion only accepts the spelling of Talos' tags, because the version becomes a part of URLs and images.
func parseTalosVersion(version string) (_ release.Version, valid bool) {
	number, valid := release.Parse(version)
	return number, valid && strings.HasPrefix(version, "v") && !strings.Contains(version, "+")
}

// judgeTalosVersion returns release.TooOld for a text that is no version.
func judgeTalosVersion(version string) release.Support {
	number, valid := parseTalosVersion(version)
	if !valid {
		return release.TooOld
	}

	return release.JudgeTalos(number.Major, number.Minor)
}

func checkTalosVersion(v string) *problem {
	if _, valid := parseTalosVersion(v); !valid {
		return wrong(RuleVersion, "use a value like v1.14.1", "%q is not a Talos version", v)
	}

	switch judgeTalosVersion(v) {
	case release.TooOld:
		return wrong(RuleUnsupported, "use "+supportedRange(), "%q is not supported", v)
	case release.TooNew:
		hint := "use " + supportedRange() + ", until a release of provision supports it; that downgrades no node which runs it already"

		return wrong(RuleUnsupported, hint, "%q is more than one minor version newer than this version of provision knows", v)
	case release.Untested:
		hint := fmt.Sprintf("it is allowed: keep versionContract at v1.%d or older, and start the first upgrade to it by hand", release.NewestTalos().Minor)

		return wrong(RuleUntested, hint, "%q is untested, because it is newer than this version of provision", v)
	default:
		return nil
	}
}

var kubernetesPattern = regexp.MustCompile(`^v1\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)$`)

// checkKubernetesVersion checks the form. The plan of an upgrade says whether the node's Talos runs it.
func checkKubernetesVersion(v string) *problem {
	if !kubernetesPattern.MatchString(v) {
		return wrong(RuleVersion, "use a value like v1.36.3", "%q is not a Kubernetes version", v)
	}
	if number, _ := release.Parse(v); release.JudgeKubernetes(number.Major, number.Minor) == release.Untested {
		return wrong(RuleUntested, "it is allowed: start the first upgrade to it by hand", "%q is untested, because it is newer than this version of provision", v)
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
	support := judgeTalosVersion(n.TalosVersion)
	isAllowed := support == release.Known || support == release.Untested
	if !n.Install || !isAllowed || n.SecureBoot { // the signed image contains them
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
	for _, needed := range metalArgs {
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
