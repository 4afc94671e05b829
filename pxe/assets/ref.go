// Package assets keeps a local copy of the Talos boot files of an Image Factory. It fetches each
// file once for all machines, and also serves it when the factory is unavailable.
package assets

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
)

// maxVersion keeps a path component far below NAME_MAX.
const maxVersion = 64

var versionForm = regexp.MustCompile(`^v(0|[1-9][0-9]{0,5})\.(0|[1-9][0-9]{0,5})\.(0|[1-9][0-9]{0,5})(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?$`)

// Ref identifies a boot file of an image.
type Ref struct {
	// Schematic is the Image Factory's schematic id: 64 lower-case hex digits.
	Schematic string
	// Version is the Talos version with its v, such as v1.14.1 or v1.14.0-rc.1.
	Version string
	// Name is one of Names.
	Name string
}

// Validate returns an error for an invalid reference. A valid one is safe in a path below the cache
// and in a URL.
func (r Ref) Validate() error {
	if len(r.Schematic) != 64 || strings.Trim(r.Schematic, "0123456789abcdef") != "" {
		return fmt.Errorf("schematic %q is not 64 lower-case hex digits; use the ID that the Image Factory shows for the schematic", wording.Excerpt(r.Schematic))
	}
	if len(r.Version) > maxVersion || !versionForm.MatchString(r.Version) {
		return fmt.Errorf("version %q is not of the form v1.14.1; write the Talos version with its v and all three numbers", wording.Excerpt(r.Version))
	}
	if _, ok := names[r.Name]; !ok {
		return fmt.Errorf("%q is not a boot file; expected one of %s", wording.Excerpt(r.Name), strings.Join(Names(), ", "))
	}
	return nil
}

// String returns schematic/version/name. The URL at the factory and the path in the cache end with
// it.
func (r Ref) String() string {
	return r.Schematic + "/" + r.Version + "/" + r.Name
}

// brief is for messages, where 8 hex digits of the schematic are enough.
func (r Ref) brief() string {
	return fmt.Sprintf("%s of Talos %s (schematic %s)", r.Name, r.Version, wording.Clip(r.Schematic, 8))
}

func (r Ref) path(dir string) string {
	return filepath.Join(dir, r.Schematic, r.Version, r.Name)
}
