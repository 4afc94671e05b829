package rollout_test

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// The file has the runs and records that the release ad17045 had stored when it was killed, four times, during upgrades
// of an emulated cluster.
func TestI8AnUpgradeOfTalosThatAReleaseLeftUnfinishedContinues(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/unfinished-schema-4.json")
	if err != nil {
		t.Fatal(err)
	}
	var samples []struct {
		Run     rollout.Run      `json:"run"`
		Records []rollout.Record `json:"records"`
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&samples); err != nil || len(samples) == 0 {
		t.Fatalf("%d samples, %v", len(samples), err)
	}
	for _, sample := range samples {
		t.Run(string(sample.Records[0].State), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 1, "v1.13.4")
				w.run = sample.Run
				for _, r := range sample.Records {
					w.leftAt(r)
				}
				o := w.options(sample.Run.Target.String())
				o.Continue = true
				if _, err := w.upgrade(o); err != nil || w.run.ID != sample.Run.ID || w.run.Finished.IsZero() {
					t.Fatalf("%v, and the run is %+v", err, w.run)
				}
				w.upgradedTo("v1.13.9")
				for name, b := range w.boxes {
					if b.boot != 1 || b.installs != 1 {
						t.Errorf("%s had %d installations and %d reboots", name, b.installs, b.boot)
					}
				}
			})
		})
	}
}

// leftAt adds the node of a record, as far as the record says that it has come.
func (w *world) leftAt(r rollout.Record) {
	w.add(r.Node, r.Host, r.Role, r.From.String())
	b := w.boxes[r.Node]
	b.uuid, b.schematic, b.k.Unschedulable, b.k.Ours = r.UUID, r.Schematic, r.Cordoned, r.Cordoned
	r.KubernetesName, r.BootID = b.k.Name, b.uuid+"-boot-0" // the model has its own rules for these two
	if r.State != lifecycle.Cordoned && r.State != lifecycle.Drained {
		b.version, b.installs, b.boot = r.Target.String(), 1, 1
	}
	w.records[r.Node] = r
}
