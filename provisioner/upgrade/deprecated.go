package upgrade

import (
	"errors"

	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/lifecycle"
)

// Share is a number of nodes, or a percentage of all nodes.
//
// Deprecated: Use lifecycle.Share.
type Share = lifecycle.Share

// ParseShare reads "3" or "25%".
//
// Deprecated: Use lifecycle.ParseShare, which also accepts an empty text.
func ParseShare(text string) (Share, error) {
	if text == "" {
		return Share{}, errors.New("the number of nodes is missing: use a value such as 2 or 25%")
	}
	return lifecycle.ParseShare(text)
}

// KnownReleases returns the newest patch of each minor version of Talos that this program knows.
//
// Deprecated: Leave Options.Releases empty to use them.
func KnownReleases() []Version { return listKnownReleases() }

// These codes hold a node whose Member.Image does not fit. No command sets that field, so Codes leaves them out.
//
// Deprecated: Leave Member.Image empty.
const (
	CodeImageUnreadable  Code = "image-unreadable"
	CodeImageLatest      Code = "image-latest"
	CodeImageVersion     Code = "image-version"
	CodeImageSchematic   Code = "image-schematic"
	CodeImagePlatform    Code = "image-platform"
	CodeImageUnpublished Code = "image-unpublished"
	CodeImageStops       Code = "image-stops"
)

// lastPlainInstaller is the last minor version of Talos that has an installer image without a schematic.
var lastPlainInstaller = Version{Major: 1, Minor: 13}

// checkNamedImage compares Member.Image with the image that the node would get otherwise.
func checkNamedImage(m Machine, stops []Version, want Image) []Finding {
	var found []Finding
	add := func(wrong bool, code Code, format string, args ...any) {
		if wrong {
			f := Find(code, m.Name, format, args...)
			if f.Blocks == "" {
				f.Blocks, f.Hint = ScopeNode, "omit the image, or use "+want.String()
			}
			found = append(found, f)
		}
	}
	image, err := ParseImage(m.Image)
	add(err != nil, CodeImageUnreadable, "%v", err)
	add(len(stops) > 1, CodeImageStops, "%s installs one version, and the upgrade goes through %d versions", m.Image, len(stops))
	if len(found) > 0 {
		return found
	}
	target := stops[0]
	version, err := ParseVersion(image.Tag)
	untagged, plain := image.Tag == "latest" || image.Tag == "", image.Schematic == ""
	published := target.compareMinor(lastPlainInstaller) <= 0
	add(untagged, CodeImageLatest, "%s does not say which version it installs", m.Image)
	add(!untagged && (err != nil || version != target), CodeImageVersion, "%s is not an image of %s", m.Image, target)
	add(plain && !published, CodeImageUnpublished, "%s has no schematic, and Talos %s has no such image", m.Image, target)
	add(plain && published && want.Schematic != schematic.Vanilla, CodeImageSchematic, "%s has no schematic, and the node's is %s", m.Image, want.Schematic)
	add(!plain && image.Schematic != want.Schematic, CodeImageSchematic, "%s has a different schematic from the node's, which is %s", m.Image, want.Schematic)
	add(image.SecureBoot != want.SecureBoot, CodeSecureBootSwitch, "%s and the node differ in Secure Boot", m.Image)
	add(image.Platform != "" && image.Platform != "metal", CodeImagePlatform, "%s is for the platform %s", m.Image, image.Platform)
	return found
}
