package doctor

import (
	"io/fs"
	"testing"
	"testing/fstest"
)

func TestOnlyABridgeWithoutPortsMayLackALink(t *testing.T) {
	t.Parallel()
	interfaces := fstest.MapFS{"talos0/brif": {Mode: fs.ModeDir}, "br0/brif/eno1": {}, "eno1/operstate": {}}
	for name, want := range map[string]Result{"talos0": Warn, "br0": Fail, "eno1": Fail} {
		if got := judgeMissingLink(interfaces, name, "down"); got.Result != want {
			t.Errorf("%s: got %+v, want %s", name, got, want)
		}
	}
}
