package upgrade

import "github.com/talos-provision/provision/internal/util/release"

// Version is a release of Talos or Kubernetes.
type Version = release.Version

// ParseVersion reads a version.
func ParseVersion(text string) (Version, error) { return release.ParseVersion(text) }
