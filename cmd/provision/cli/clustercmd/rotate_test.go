package clustercmd

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

func TestWhatStaysValidIncludesWhatTheHolderCanHaveRead(t *testing.T) {
	t.Parallel()
	fixed := []string{rotation.EtcdCA, rotation.ClusterSecret}
	for _, tt := range []struct {
		rotated, stays []string
		warnings       int
	}{
		{[]string{rotation.TalosCA}, append(rotation.Rotatable()[1:], fixed...), 1},
		{rotation.Rotatable(), fixed, 0},
	} {
		var j rotationJob
		j.describe(&rotation.State{Pass: rotation.Accept, Secrets: tt.rotated}, nil)
		if got := j.planned.Leaks[0]; got.File != "talosconfig" || !slices.Equal(got.StaysValid, tt.stays) || len(j.planned.Warnings) != tt.warnings {
			t.Errorf("after %q: %+v, warnings %q", tt.rotated, got, j.planned.Warnings)
		}
	}
}

func TestI16ARotationIsRepeatedWithItsSelectionUntilThatIsStored(t *testing.T) {
	t.Parallel()

	shared := upgradeFlags{UpgradeRequest: api.UpgradeRequest{Cluster: "prod", Config: true, Retry: true, SingleNode: true}}
	for selection, flags := range map[string]rotateFlags{
		"--secrets talos-ca,trustd-token": {upgradeFlags: shared, secrets: []string{rotation.TalosCA, rotation.TrustdToken}},
		"--revert":                        {upgradeFlags: shared, revert: true},
		"--drop-retired-keys":             {upgradeFlags: shared, dropRetiredKeys: true},
		"--keep-pods":                     {upgradeFlags: shared, keepPods: true},
	} {
		j := rotationJob{flags: flags}
		if got, want := j.again(), "`provision cluster rotate prod --single-node "+selection+"`"; got != want {
			t.Errorf("before the first stage: got %s, want %s", got, want)
		}

		j.first = &rotation.Bundle{}
		if got, want := j.again(), "`provision cluster rotate prod --single-node`"; got != want {
			t.Errorf("after the first stage: got %s, want %s", got, want)
		}
	}
}

func TestI24ARotationIsContinuedWithEveryFlagOfItsPasses(t *testing.T) {
	t.Parallel()

	var f upgradeFlags
	c := &cobra.Command{}
	f.shareFlags(c, passFlags)

	for _, name := range passFlags {
		value := "1m"
		if c.Flags().Lookup(name).Value.Type() == "bool" {
			value = "true"
		}

		if err := c.Flags().Set(name, value); err != nil {
			t.Fatal(err)
		}
		if flags := api.RotationCommand(f.UpgradeRequest).Flags; !slices.Contains(flags, "--"+name) {
			t.Errorf("%q lacks --%s", flags, name)
		}
	}
}
