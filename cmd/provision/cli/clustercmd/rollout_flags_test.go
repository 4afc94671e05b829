package clustercmd

import (
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/state/kinds"
)

func TestTheFlagsOfEachKindOfRolloutExist(t *testing.T) {
	t.Parallel()
	flags := UpgradeCommand(&session.App{}).Flags()
	for _, kind := range kinds.Kinds {
		for _, name := range kind.Flags {
			if flags.Lookup(name) == nil {
				t.Errorf("%s has the unknown flag --%s", kind.Name, name)
			}
		}
	}
}
