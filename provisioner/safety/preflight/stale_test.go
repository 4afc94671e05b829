package preflight

import (
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestNoFlagStartsAMachineWithStaleEtcdData(t *testing.T) {
	t.Parallel()
	meta := talos.Volume{Name: "META", Kind: talos.SystemVolume, Disk: "/dev/sda", Size: 1 << 20}
	everyFlag := Consent{OtherDisks: true, DataLoss: true, InUse: true, Held: true, Dead: true, Begun: true}
	for name, tt := range map[string]struct {
		machine machine
		stale   bool
	}{
		"silent":                  {machine{}, true},
		"running":                 {machine{System: observation.Configured}, true},
		"only STATE was reset":    {machine{System: observation.Maintenance, Volumes: []talos.Volume{meta, usedVar}}, true},
		"EPHEMERAL was reset too": {machine{System: observation.Maintenance, Volumes: []talos.Volume{meta}}, false},
		"its disk was wiped":      {machine{System: observation.Maintenance}, false},
		"it has rejoined":         {machine{System: observation.Configured, Rejoined: true}, false},
	} {
		tt.machine.Known.Stale = &record.StaleMember{Restore: "r1"}
		for action, starts := range map[Action]bool{
			Manual | Start: true, Adopt | Start: true, Install: true, Configure: true, Reboot: true,
			Manual: false, Reinstall: false, Wipe: false, Remove: false, Reset: false, Restore: false,
		} {
			_, refusals := Check(&tt.machine, action, everyFlag)
			if refused := slices.ContainsFunc(refusals, func(r Refusal) bool { return r.Code == CodeStaleEtcd }); refused != (tt.stale && starts) {
				t.Errorf("%s, action %b: %v", name, action, refusals)
			}
		}
	}
}
