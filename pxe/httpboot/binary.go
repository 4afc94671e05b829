package httpboot

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/pxe/ipxe"
)

// binaryName finds the name of a binary in the path of a request, or returns "". It ignores case
// and directories, because some tools insert a MAC as a directory.
func binaryName(urlPath string) string {
	name := strings.ToLower(path.Base(strings.ReplaceAll(urlPath, `\`, "/")))
	if !ipxe.Known(name) {
		return ""
	}
	return name
}

func openBinary(dir, name string) (*os.File, error) {
	err := fs.ErrNotExist
	for _, file := range ipxe.Files(name) {
		f, openErr := os.Open(filepath.Join(dir, file))
		if openErr == nil {
			return f, nil
		}
		if !errors.Is(openErr, fs.ErrNotExist) {
			err = openErr
		}
	}
	return nil, err
}
