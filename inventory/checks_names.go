package inventory

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// kubernetesName matches a value of a Kubernetes label, and the key of one after its prefix. A
// cluster becomes a value, and a label of the inventory becomes a key.
var kubernetesName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$`)

// harmless are characters that Kubernetes does not accept everywhere, but that have no special
// meaning for shells, terminals or pages.
const harmless = "._- +@:"

const nameHint = "use at most 63 letters (a to z), digits, hyphens, dots and underscores, starting and ending with a letter or digit"

// checkName checks a name that people type into shells and read in terminals. It may come from a
// stranger's commit.
func checkName(v string) *problem {
	letter := func(r rune) bool { return unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) }
	harmful := func(r rune) bool { return !letter(r) && !strings.ContainsRune(harmless, r) }
	switch {
	case kubernetesName.MatchString(v):
		return nil
	case strings.ContainsFunc(v, harmful) || !strings.ContainsFunc(v, letter): // "..", for one, is a folder
		return wrong(RuleName, nameHint, "%q contains characters that are not allowed in names", v)
	}
	return wrong(RuleUnusualName, nameHint, "%q is not a valid Kubernetes name, and shell completion skips it", v)
}

// checkLabelKey is checkName for a key with an optional prefix: example.com/rack.
func checkLabelKey(v string) *problem {
	prefix, name, prefixed := strings.Cut(v, "/")
	if !prefixed {
		return checkName(v)
	}
	if problem := checkName(prefix); problem != nil {
		return problem
	}
	return checkName(name)
}

func checkCluster(v string) *problem {
	if v == "" || strings.ContainsAny(v, "/\\") || strings.ContainsFunc(v, unicode.IsSpace) {
		return wrong(RuleInvalid, "use a name without spaces and slashes", "%q is not a valid cluster name", v)
	}
	return checkName(v)
}

// folderNames checks clusters that have the name of their folder. It reports each at the file of
// its first node, because a folder has no lines.
func folderNames(nodes []Node) Findings {
	var findings Findings
	clusters := slices.CompactFunc(slices.Clone(nodes), func(a, b Node) bool { return a.Cluster == b.Cluster })
	for _, n := range clusters {
		if n.Cluster == "" || n.Cluster != folder(n.File) {
			continue // the key cluster is checked where it is written
		}
		if p := checkName(n.Cluster); p != nil {
			findings = append(findings, Finding{
				Severity: p.rule.severity(), Rule: p.rule, File: n.File, Line: 1, Column: 1, Field: "cluster",
				Message: "the directory " + path.Clean(folder(n.File)) + ", which names the cluster: " + p.message, Hint: p.hint + "; or set cluster",
			})
		}
	}
	return findings
}
