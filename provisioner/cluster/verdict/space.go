package verdict

import (
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Shares of the quota, in percent.
const (
	// crowded is the size from which there is a warning.
	crowded = 80
	// roomy is the largest size at which NOSPACE is disarmed. Above it, the next writes would raise it again.
	roomy = 95
	// fragmented is how much a defragmentation must free for the daemon to start one.
	fragmented = 10
)

var (
	defragHint = advice.Format("run %s", advice.Defrag.OnCluster())
	// QuotaHint is the remedy for a database whose content is too large.
	QuotaHint = advice.Format("a defragmentation would not free enough: raise cluster.etcd.extraArgs.quota-backend-bytes, and run %s", advice.ConfigApply.OnCluster())
)

// Database is the size of one etcd member, in bytes. Quota is 0 if it is unknown or unlimited.
type Database struct {
	Node  string `json:"node"`
	Size  int64  `json:"size"`
	InUse int64  `json:"inUse"`
	Quota int64  `json:"quota,omitempty"`
}

func (d Database) exceeds(size, percent int64) bool { return d.Quota > 0 && size > d.Quota/100*percent }

// HasRoom reports whether the member would stay without NOSPACE.
func (d Database) HasRoom() bool { return !d.exceeds(d.Size, roomy) }

// Full reports whether it would have no room after a defragmentation either.
func (d Database) Full() bool { return d.exceeds(d.InUse, roomy) }

// Fragmented reports whether a defragmentation is worth its pause.
func (d Database) Fragmented() bool { return d.exceeds(d.Size-d.InUse, fragmented) }

// String returns the size beside the quota.
func (d Database) String() string {
	bytes := func(size int64) string { return humanize.IBytes(uint64(max(size, 0))) }
	if d.Quota == 0 {
		return bytes(d.Size) + " (" + bytes(d.InUse) + " in use)"
	}
	return bytes(d.Size) + " of " + bytes(d.Quota) + " (" + bytes(d.InUse) + " in use)"
}

// Databases returns those of the control planes that have reported their status.
func (o Observation) Databases() (all []Database) {
	for _, n := range o.Nodes {
		if s, asked := o.Etcd.Status[n.Name]; asked && s.Err == nil {
			all = append(all, Database{Node: n.Name, Size: s.DBSize, InUse: s.DBInUse, Quota: n.Talos.EtcdQuota})
		}
	}
	return all
}

func (o Observation) sizeFindings() (found []Finding) {
	for _, d := range o.Databases() {
		if d.exceeds(d.Size, crowded) && !o.Etcd.NoSpace() {
			f := find(EtcdSize, d.Node, "its etcd database has %s, and takes no writes at its quota", d)
			if d.exceeds(d.InUse, crowded) {
				f.Hint = QuotaHint.For(o.subject())
			}
			found = append(found, f)
		}
	}
	return found
}

// withRemedies gives each finding about NOSPACE the one command that cures it.
func (o Observation) withRemedies(found []Finding) []Finding {
	for i, f := range found {
		if f.Code == EtcdAlarm && f.Subject == talos.AlarmNoSpace {
			found[i].Hint = o.NoSpaceHint()
		}
	}
	return found
}

// NoSpaceHint returns the remedy for NOSPACE.
func (o Observation) NoSpaceHint() string {
	if slices.ContainsFunc(o.Databases(), Database.Full) {
		return QuotaHint.For(o.subject())
	}
	return defragHint.For(o.subject())
}

// NoSpace reports whether etcd takes no writes, and only because it is full.
func (e Etcd) NoSpace() bool {
	return len(e.Alarms) > 0 && !slices.ContainsFunc(e.Alarms, func(a talos.Alarm) bool { return a.Type != talos.AlarmNoSpace })
}
