package rollout

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/talos-provision/provision/inventory/release"
)

// DefaultRegistry is the registry of the public Image Factory.
const DefaultRegistry = "factory.talos.dev"

// Image is the name of an installer image. There are three forms:
//
//	REGISTRY/PLATFORM-installer[-secureboot]/SCHEMATIC:TAG[@DIGEST]
//	REGISTRY/installer[-secureboot]/SCHEMATIC:TAG   the older form, which the Image Factory still serves
//	REGISTRY/siderolabs/installer:TAG               a release without a schematic, published up to Talos 1.13
type Image struct {
	// Registry is a host. A mirror may also have a port and leading folders.
	Registry string
	// Platform is "metal", or empty in the older form.
	Platform   string
	SecureBoot bool
	// Schematic has 64 hex digits. It is empty in the image of a release.
	Schematic string
	Tag       string
	// Digest looks like sha256:…. It is optional.
	Digest string
}

var (
	installerPattern = regexp.MustCompile(`^(?:([a-z0-9]+)-)?installer(-secureboot)?$`)
	schematicPattern = regexp.MustCompile(`^[0-9a-f]{64}$`)
	digestPattern    = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
)

// ParseImage reads the name of an installer image.
func ParseImage(name string) (Image, error) {
	var image Image
	rest, digest, pinned := strings.Cut(name, "@")
	if pinned && !digestPattern.MatchString(digest) {
		return Image{}, fmt.Errorf("installer image %q: the digest must be sha256: and 64 hex digits", name)
	}
	image.Digest = digest
	if colon := strings.LastIndexByte(rest, ':'); colon > strings.LastIndexByte(rest, '/') {
		rest, image.Tag = rest[:colon], rest[colon+1:]
	}
	parts := strings.Split(rest, "/")
	if last := len(parts) - 1; schematicPattern.MatchString(parts[last]) {
		image.Schematic, parts = parts[last], parts[:last]
	}
	last := len(parts) - 1
	if last < 1 {
		return Image{}, fmt.Errorf("installer image %q: expected a name such as %s/metal-installer/SCHEMATIC:v1.13.9", name, DefaultRegistry)
	}
	m := installerPattern.FindStringSubmatch(parts[last])
	if m == nil {
		return Image{}, fmt.Errorf("installer image %q does not have the name of an installer; expected a name such as %s/metal-installer/SCHEMATIC:v1.13.9", name, DefaultRegistry)
	}
	image.Platform, image.SecureBoot = m[1], m[2] != ""
	image.Registry = strings.Join(parts[:last], "/")
	return image, nil
}

// String returns the name of the image.
func (i Image) String() string {
	var b strings.Builder
	b.WriteString(i.Registry + "/")
	if i.Platform != "" {
		b.WriteString(i.Platform + "-")
	}
	b.WriteString("installer")
	if i.SecureBoot {
		b.WriteString("-secureboot")
	}
	if i.Schematic != "" {
		b.WriteString("/" + i.Schematic)
	}
	if i.Tag != "" {
		b.WriteString(":" + i.Tag)
	}
	if i.Digest != "" {
		b.WriteString("@" + i.Digest)
	}
	return b.String()
}

// firstPlatform is the first version whose images have their platform in the name.
var firstPlatform = release.Version{Major: 1, Minor: 10}

// factoryImage returns the Image Factory's installer of a version.
func factoryImage(registry, schematic string, secureBoot bool, target release.Version) Image {
	image := Image{Registry: registry, SecureBoot: secureBoot, Schematic: schematic, Tag: target.String()}
	if target.CompareMinor(firstPlatform) >= 0 {
		image.Platform = "metal"
	}
	return image
}
