package upgrade

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/blang/semver/v4"

	"github.com/talos-provision/provision/internal/util/release"
)

// Version is a release of Talos or Kubernetes. As text and in JSON, it looks like v1.14.1 or v1.14.0-rc.1.
type Version struct {
	Major, Minor, Patch int
	// Pre is the part of a pre-release after the hyphen, such as "rc.1".
	Pre string
}

// ParseVersion reads a version. The "v" is optional, and a part after "+" is ignored.
func ParseVersion(s string) (Version, error) {
	n, valid := release.Parse(s)
	if !valid || n.Major == 0 {
		return Version{}, fmt.Errorf("%q is not a valid Talos version; use a value such as v1.14.1", s)
	}
	return Version{Major: n.Major, Minor: n.Minor, Patch: n.Patch, Pre: n.Pre}, nil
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

func (v Version) compareMinor(other Version) int {
	return cmp.Or(cmp.Compare(v.Major, other.Major), cmp.Compare(v.Minor, other.Minor))
}
