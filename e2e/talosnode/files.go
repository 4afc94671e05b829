package talosnode

import (
	"path"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// writesFiles reports whether a boot gets past machine.files. Otherwise the sequence ends while only apid
// runs (Talos: WriteUserFiles in runtime/v1alpha1/v1alpha1_sequencer_tasks.go).
func (s *system) writesFiles() bool {
	files, err := s.active().Machine().Files()
	return err == nil && !slices.ContainsFunc(files, func(f config.File) bool {
		if f.Op() != "create" {
			return f.Op() != "overwrite" && f.Op() != "append"
		}
		return !strings.HasPrefix(f.Path(), "/var/") && path.Dir(f.Path()) != constants.ManifestsDirectory &&
			f.Path() != path.Join("/etc", constants.CRICustomizationConfigPart)
	})
}
