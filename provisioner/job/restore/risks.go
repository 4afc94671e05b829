package restore

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// acceptedRisks lists the flags that are in effect, including those of an unfinished restore.
func (r *Restore) acceptedRisks(snapshot api.RestoreSnapshot) (risks []api.RestoreRisk) {
	add := func(flag, text string, requested bool) {
		risks = append(risks, api.RestoreRisk{Flag: "--" + flag, Text: text, Remembered: !requested})
	}
	if slices.Contains(r.record.Approved.Accepted, approval.DataLoss) {
		text := "etcd is wiped even if it has a quorum"
		if leaders := r.leaders(); len(leaders) > 0 {
			text = "etcd is wiped although it has a quorum, as reported by " + planeNames(leaders)
		}
		add(string(approval.DataLoss), text, r.Request.AcceptDataLoss)
	}
	if snapshot.HashSkipped {
		add("skip-hash-check", "the snapshot has no checksum, so damage inside it cannot be detected", r.Request.SkipHashCheck)
	}
	if r.record.NoSave {
		add("no-save", "the old databases are wiped without a copy", r.Request.NoSave)
	}
	for _, name := range r.record.Lost {
		add("lost "+name, "if it comes back with its data, it could cause split brain", slices.Contains(r.Request.Lost, name))
	}
	for _, name := range r.record.Volumes {
		add("wipe-volumes "+name, "it is lost where it shares a partition with etcd", slices.Contains(preflight.ParseVolumes(r.Request.WipeVolumes), name))
	}
	return risks
}

// leaders returns the control planes that are to be wiped although their etcd has a quorum.
func (r *Restore) leaders() []plane { return planesThat(r.planes, r.losesQuorum) }

func (r *Restore) losesQuorum(p plane) bool { return p.quorum && r.wipes(p) }
