package install

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI31ANodeThatIsOffLosesItsDirectoriesOnlyIfTheyAreNamed(t *testing.T) {
	t.Parallel()

	const directory = "/var/lib/longhorn"

	for name, tt := range map[string]struct {
		until     api.Goal
		named     []string
		isSwapped bool
		state     lifecycle.State
		wipes     int
	}{
		"nothing is named":                    {until: api.UntilReady, state: lifecycle.Held},
		"the directory is named":              {until: api.UntilMaintenance, named: []string{directory}, state: lifecycle.Maintenance, wipes: 1},
		"its system disk has been replaced":   {until: api.UntilMaintenance, isSwapped: true, state: lifecycle.Maintenance},
		"the wrong server has got a new disk": {until: api.UntilMaintenance, state: lifecycle.Held},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			offLab(t, []inventory.Node{nodeOf("a", 1)}, func(t *testing.T, l *lab) {
				l.w.clusters["a"] = &cluster{talosconfig: true, configs: true}

				m, n := l.w.machines[0], l.nodes[0]
				if !tt.isSwapped {
					m.install(installation{cluster: "a", hostname: n.Name, address: m.address, version: inventoryVersion})
				}

				inEphemeral := func(name string, kind talos.VolumeKind) record.LayoutVolume {
					return record.LayoutVolume{Name: name, Kind: string(kind), Disk: firstDisk, Device: firstDisk + "4"}
				}
				volumes := []record.LayoutVolume{inEphemeral("EPHEMERAL", talos.SystemVolume), inEphemeral(directory, talos.UserVolume)}

				c := l.open()
				known := store.Machine{
					ID: "m1", Cluster: "a", Node: n.Name, Facts: n.Facts(), ConfiguredBy: "earlier", Role: "worker",
					Layout: record.Layout{SystemDisk: firstDisk, Volumes: volumes},
				}
				if err := c.env.opts.Store.SaveMachines(known); err != nil {
					t.Fatal(err)
				}

				r := l.request("a")
				r.Until, r.WipeVolumes, r.Reinstall = tt.until, tt.named, map[string]bool{n.ID(): true}
				if _, err := l.run(c, r); err != nil {
					t.Fatal(err)
				}

				got, wipes := l.record(n.ID()), len(l.deeds("", didWipe))
				if lifecycle.State(got.State) != tt.state || wipes != tt.wipes {
					t.Errorf("it is %s (%s) after %d wipes, want %s after %d", got.State, got.Error, wipes, tt.state, tt.wipes)
				}
			})
		})
	}
}
