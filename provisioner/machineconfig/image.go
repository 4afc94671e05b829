package machineconfig

import (
	"regexp"
	"strings"

	"github.com/talos-provision/provision/inventory/schematic"
)

// installerImage is the information in the name of an installer image. The Image Factory and its
// mirrors use PLATFORM-installer[-secureboot]/SCHEMATIC:VERSION, or the older
// installer[-secureboot]/SCHEMATIC:VERSION. siderolabs/installer:VERSION is the image of a release
// without extensions. It is published up to Talos 1.13.
type installerImage struct {
	platform   string // "metal"; "" in the older form
	secureBoot bool
	Schematic  string // 64 hex digits; "" when the name has none
	Tag        string
	Release    bool // siderolabs/installer
}

var (
	installerName = regexp.MustCompile(`^(?:([a-z0-9]+)-)?installer(-secureboot)?$`)
	schematicName = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// ParseImage parses an image name. ok is false if it is not the name of an installer.
func ParseImage(name string) (image installerImage, ok bool) {
	name, _, _ = strings.Cut(name, "@")
	slash := strings.LastIndexByte(name, '/')
	if colon := strings.LastIndexByte(name, ':'); colon > slash {
		image.Tag = name[colon+1:]
		name = name[:colon]
	}
	parts := strings.Split(name, "/")
	if last := parts[len(parts)-1]; schematicName.MatchString(last) {
		image.Schematic = last
		parts = parts[:len(parts)-1]
	}
	if len(parts) == 0 {
		return image, false
	}
	m := installerName.FindStringSubmatch(parts[len(parts)-1])
	if m == nil {
		return image, false
	}
	image.platform, image.secureBoot = m[1], m[2] != ""
	image.Release = image.Schematic == "" && image.platform == "" && len(parts) > 1 && parts[len(parts)-2] == "siderolabs"
	return image, true
}

// InstallerImage returns the image in the public Image Factory for a version of Talos and a
// schematic. Since Talos 1.10, the name contains the platform, because the image's own kernel
// arguments contain it too.
func InstallerImage(talosVersion, schematicID string, secureBoot bool) string {
	if schematicID == "" {
		schematicID = schematic.Vanilla
	}
	name := "metal-installer"
	if v, ok := ParseVersion(talosVersion); ok && v.Less(Version{1, 10, 0}) {
		name = "installer"
	}
	if secureBoot {
		name += "-secureboot"
	}
	return "factory.talos.dev/" + name + "/" + schematicID + ":" + talosVersion
}
