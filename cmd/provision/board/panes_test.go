package board

import (
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestATableInAnErrorKeepsItsLines(t *testing.T) {
	t.Parallel()
	m := &model{width: 80}
	got := m.events(&row{events: []store.Event{{Error: "they are\n  DISK\n* /dev/sda \x1b"}}}, time.UTC)
	if want := []string{"      DISK", `    * /dev/sda \u001b`}; !slices.Equal(got[len(got)-2:], want) {
		t.Errorf("got %q, want it to end with %q", got, want)
	}
}
