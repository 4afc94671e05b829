package rollout

import (
	"errors"
	"fmt"

	"github.com/talos-provision/provision/inventory/release"
)

// ErrDowngrade is returned by Path if the target is older than the version that runs.
var ErrDowngrade = errors.New("the target is older than the running version")

// unknownStopError is returned by Path if it must pass a minor version of which it knows no release.
type unknownStopError struct {
	Major, Minor int
}

// Error implements error.
func (e *unknownStopError) Error() string {
	return fmt.Sprintf("no release of Talos %d.%d is known, but it is a required intermediate version", e.Major, e.Minor)
}

// Path returns the stops between two versions, as Talos documents them under "Supported upgrade paths". Before
// another minor version comes the newest patch of the one that runs, and then the newest patch of each minor
// version in between. The last stop is the target. The patches come from releases, without pre-releases. If the
// node runs the target already, there are no stops.
func Path(from, to release.Version, releases []release.Version) ([]release.Version, error) {
	switch c := to.Compare(from); {
	case c == 0:
		return nil, nil
	case c < 0:
		return nil, fmt.Errorf("%s to %s: %w", from, to, ErrDowngrade)
	case to.Major != from.Major:
		return nil, &unknownStopError{Major: from.Major, Minor: from.Minor + 1}
	}
	var stops []release.Version
	if own, found := newest(releases, from.Major, from.Minor); found && from.Minor < to.Minor && own.Compare(from) > 0 {
		stops = append(stops, own)
	}
	for minor := from.Minor + 1; minor < to.Minor; minor++ {
		stop, found := newest(releases, from.Major, minor)
		if !found {
			return nil, &unknownStopError{Major: from.Major, Minor: minor}
		}
		stops = append(stops, stop)
	}
	return append(stops, to), nil
}

// newest returns the newest release of a minor version.
func newest(releases []release.Version, major, minor int) (release.Version, bool) {
	var best release.Version
	found := false
	for _, r := range releases {
		if r.Major == major && r.Minor == minor && r.Pre == "" && (!found || r.Compare(best) > 0) {
			best, found = r, true
		}
	}
	return best, found
}

// WayOf formats a path like v1.11.3 -> v1.12.12 -> v1.13.9.
func WayOf(from release.Version, stops []release.Version) string {
	text := from.String()
	for _, s := range stops {
		text += " -> " + s.String()
	}
	return text
}
