package components

import (
	"strings"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// imageFor returns the image that a component gets for a version: the inventory's if that pins this version by a digest.
func (m machine) imageFor(c talos.Component, version release.Version) string {
	switch runs, wanted := m.specs[c].Image, m.wanted[c]; {
	case talos.ImageVersion(runs) == version.String():
		return runs
	case talos.ImageVersion(wanted) == version.String() && digestOf(wanted) != "":
		return wanted
	default:
		return imageOf(runs, version)
	}
}

// imageOf replaces the version in the name of an image, and drops the digest, which would overrule it. The registry, the
// name, and what follows the version in the tag of a kubelet stay the same.
func imageOf(image string, version release.Version) string {
	image, _, _ = strings.Cut(image, "@")
	name, tag := image[:strings.LastIndexByte(image, ':')+1], image[strings.LastIndexByte(image, ':')+1:]
	return name + version.String() + strings.TrimPrefix(tag, talos.ImageVersion(image))
}

// releaseOf returns an image with the release of its pre-release as the tag, and with the kubelet's variant. Without a
// version, it is an example.
func releaseOf(image string, v release.Version) string {
	if v == (release.Version{}) {
		return "NAME:v1.36.3"
	}
	v.Pre = ""
	return imageOf(image, v)
}

func digestOf(image string) string {
	_, digest, _ := strings.Cut(image, "@")
	return digest
}

// wantedImages returns the images that the inventory names for a node.
func (r *Runner) wantedImages(name string) (map[talos.Component]string, error) {
	if r.o.Images == nil {
		return nil, nil
	}
	return r.o.Images(name)
}

// pinFindings says what becomes of a component that is pinned by a digest.
func (r *Runner) pinFindings(m machine, c talos.Component, stops []release.Version) []finding.Finding {
	runs, next := m.specs[c].Image, m.imageFor(c, r.o.Target)
	find := func(scope finding.Scope, hint, format string, args ...any) []finding.Finding {
		return []finding.Finding{variant(finding.Find(finding.CodeComponentImage, m.Name, format, args...), scope, hint)}
	}
	pin := "set the image to " + imageOf(next, r.o.Target) + "@sha256:DIGEST in the inventory's patch or machine config"
	switch {
	case digestOf(runs) == "" || next == runs:
	case m.wantedErr != nil: // I14
		return find(finding.ScopeRun, "fix the error; `provision inventory validate` shows where it is",
			"%s is pinned by digest, and the inventory's machine config cannot be read: %v", c, m.wantedErr)
	case digestOf(next) == digestOf(runs):
		return find(finding.ScopeRun, pin+", or remove the digest there",
			"the inventory pins %s %s to the digest of %s, so the old version would keep running", c, r.o.Target, talos.ImageVersion(runs))
	case digestOf(next) == "":
		return find(finding.ScopeNote, "to keep it pinned, "+pin,
			"the digest pin of %s is dropped, because the inventory has no digest for %s", c, r.o.Target)
	case len(stops) > 1 && m.lags(c, stops[len(stops)-2]):
		return find(finding.ScopeNote, "to pin every version, upgrade one minor version at a time",
			"%s runs the intermediate versions without a digest pin, and then %s", c, next)
	}
	return nil
}
