// Package release reads the version numbers of Talos and Kubernetes, and has the table of the versions that are known.
package release

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/blang/semver/v4"
)

// largest keeps every number within an int.
const largest = 999_999

// Version is a release of Talos or Kubernetes. As text and in JSON, it looks like v1.14.1 or v1.14.0-rc.1.
type Version struct {
	Major, Minor, Patch int
	// Pre is the part after the hyphen, such as "rc.1".
	Pre string
}

// Parse reads a version such as v1.14.1 or 1.14.0-rc.1. A part after "+" is ignored.
func Parse(text string) (_ Version, valid bool) {
	v, err := semver.Parse(strings.TrimPrefix(text, "v"))
	if err != nil || v.Major > largest || v.Minor > largest || v.Patch > largest {
		return Version{}, false
	}
	pre := make([]string, len(v.Pre))
	for i, part := range v.Pre {
		pre[i] = part.String()
	}
	return Version{Major: int(v.Major), Minor: int(v.Minor), Patch: int(v.Patch), Pre: strings.Join(pre, ".")}, true
}

// ParseVersion is Parse with an error for users. It refuses the major version 0, because the zero Version means none.
func ParseVersion(text string) (Version, error) {
	v, valid := Parse(text)
	if !valid || v.Major == 0 {
		return Version{}, fmt.Errorf("%q is not a valid Talos version; use a value such as v1.14.1", text)
	}
	return v, nil
}

// String returns the version like a tag. It is empty for the zero Version.
func (v Version) String() string {
	switch {
	case v == Version{}:
		return ""
	case v.Pre != "":
		return fmt.Sprintf("v%d.%d.%d-%s", v.Major, v.Minor, v.Patch, v.Pre)
	}
	return fmt.Sprintf("v%d.%d.%d", v.Major, v.Minor, v.Patch)
}

// MarshalText implements encoding.TextMarshaler.
func (v Version) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (v *Version) UnmarshalText(text []byte) (err error) {
	*v = Version{}
	if len(text) > 0 {
		*v, err = ParseVersion(string(text))
	}
	return err
}

// Compare returns a negative number if v is older than other, as https://semver.org defines it.
func (v Version) Compare(other Version) int { return v.semver().Compare(other.semver()) }

func (v Version) semver() semver.Version {
	s := semver.Version{Major: uint64(v.Major), Minor: uint64(v.Minor), Patch: uint64(v.Patch)}
	for part := range strings.SplitSeq(v.Pre, ".") {
		if pre, err := semver.NewPRVersion(part); err == nil {
			s.Pre = append(s.Pre, pre)
		}
	}
	return s
}

// CompareMinor is Compare for the first two numbers.
func (v Version) CompareMinor(other Version) int {
	return cmp.Or(cmp.Compare(v.Major, other.Major), cmp.Compare(v.Minor, other.Minor))
}

// JudgeAsTalos returns the support of a version of Talos.
func (v Version) JudgeAsTalos() Support { return JudgeTalos(v.Major, v.Minor) }
