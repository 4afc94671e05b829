package source

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// withFiles adds files that an inventory names to the digest of its folder, because they may be outside of it.
func withFiles(id string, files map[string][]byte) string {
	if len(files) == 0 {
		return id
	}
	sum := sha256.New()
	_, _ = fmt.Fprint(sum, id)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		_, _ = fmt.Fprintf(sum, "%q %t %q", name, files[name] == nil, files[name])
	}
	return "sha256:" + hex.EncodeToString(sum.Sum(nil))
}

// schematicsOfCommit reads no file outside of a checkout. A schematic goes to the Image Factory and to the API, so whoever may
// push must not name a file of this host. A checkout has no symbolic link that leads out of it.
func schematicsOfCommit(checkout, folder string) inventory.SchematicReader {
	return func(name string) ([]byte, error) {
		below, err := filepath.Rel(checkout, filepath.Join(folder, name))
		if err != nil || filepath.IsAbs(name) || !filepath.IsLocal(below) {
			return nil, errors.New("it is outside of the repository")
		}
		return inventory.SchematicsOf(folder)(name)
	}
}
