package machineconfig

import (
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/input/yamlhint"
	"github.com/talos-provision/provision/internal/memo"
)

// invisibles spares searching a shared file once more for each node.
var invisibles = memo.Table[*yamlhint.Character]{Keep: 5 * time.Minute, Size: 256}

// invisible returns the invisible character because of which a patch or a config cannot be loaded, or nil.
func (p Part) invisible() *yamlhint.Character {
	c, _ := invisibles.Get(memo.KeyOf(p.Data), func() (*yamlhint.Character, error) {
		return yamlhint.Invisible(p.Data, loadErrors), nil
	})
	return c
}

func loadErrors(text []byte) []string {
	_, err := input.MeasureConfig("", text) // a syntax error may have hidden the rest of the file from the limits
	if err == nil {
		_, err = configpatcher.LoadPatch(text)
	}
	if err != nil {
		return []string{Redacted(err).Error()}
	}
	return nil
}
