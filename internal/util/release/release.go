// Package release reads the version numbers of Talos and Kubernetes, and has the table of the versions that are known.
package release

import (
	"strings"

	"github.com/blang/semver/v4"
)

// largest keeps every number within an int.
const largest = 999_999

// Number is a semantic version.
type Number struct {
	Major, Minor, Patch int
	// Pre is the part after the hyphen, such as "rc.1". Build is the part after the plus sign.
	Pre, Build string
}

// Parse reads a version such as v1.14.1 or 1.14.0-rc.1.
func Parse(text string) (_ Number, valid bool) {
	v, err := semver.Parse(strings.TrimPrefix(text, "v"))
	if err != nil || v.Major > largest || v.Minor > largest || v.Patch > largest {
		return Number{}, false
	}
	pre := make([]string, len(v.Pre))
	for i, part := range v.Pre {
		pre[i] = part.String()
	}
	return Number{Major: int(v.Major), Minor: int(v.Minor), Patch: int(v.Patch), Pre: strings.Join(pre, "."), Build: strings.Join(v.Build, ".")}, true
}
