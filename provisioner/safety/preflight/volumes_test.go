package preflight

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAVolumeThatAnyStepDestroysNeedsConsent(t *testing.T) {
	t.Parallel()
	ceph := talos.Volume{Name: "data", Kind: talos.ForeignVolume, Disk: "/dev/sdb"}
	locked, ephemeral, directory := dataOnB, varOnB, dataOnB
	locked.LockedToState, ephemeral.Device, directory.Device = true, "/dev/sdb1", "/dev/sdb1"
	for name, c := range map[string]struct {
		action  Action
		machine machine
		lost    bool
	}{
		"on another disk":           {Reinstall, machine{Volumes: []talos.Volume{state, ceph}, InstallDisk: "/dev/sda"}, false},
		"on the install disk":       {Reinstall, machine{Volumes: []talos.Volume{state, ceph}, InstallDisk: "/dev/sdb"}, true},
		"locked, reinstalled":       {Reinstall, machine{Volumes: []talos.Volume{state, locked}}, true},
		"locked, removed":           {Remove, machine{Volumes: []talos.Volume{state, locked}}, true},
		"in a swept EPHEMERAL":      {Reinstall, machine{Volumes: []talos.Volume{state, ephemeral, directory}}, true},
		"declared, disks unread":    {Reinstall, machine{Declared: []string{"data"}}, true},
		"declared, on another disk": {Reinstall, machine{Volumes: []talos.Volume{state, dataOnB}, Declared: []string{"data"}}, false},
	} {
		m := &c.machine
		m.System, m.SystemDisk = observation.Configured, "/dev/sda"
		refused := func(accepted ...string) bool {
			_, refusals := Check(m, c.action, Consent{OtherDisks: true, Volumes: accepted})
			return slices.ContainsFunc(refusals, func(r Refusal) bool { return r.Code == CodeVolumes })
		}
		if refused() != c.lost || refused("data") {
			t.Errorf("%s: refused %t, and %t with consent; want %t and false", name, refused(), refused("data"), c.lost)
		}
	}
}
