package talos

import (
	"context"
	"time"
)

// The types of an Alarm.
const (
	// AlarmNoSpace means that a member's database has reached its quota. etcd then serves only reads and deletes.
	AlarmNoSpace = "NOSPACE"
	// AlarmCorrupt means that a member's data differs from that of the others.
	AlarmCorrupt = "CORRUPT"
)

// defragmentTimeout limits the rewrite of a database, which may have some gigabytes.
const defragmentTimeout = 10 * time.Minute

// EtcdDefragment rewrites the database of the node's etcd member without its free pages. The member
// serves no requests meanwhile.
func (a Admin) EtcdDefragment(ctx context.Context, host string) error {
	return a.changeWithin(ctx, defragmentTimeout, host, func(ctx context.Context, c *session) error {
		if _, err := c.EtcdDefragment(ctx); err != nil {
			return changeError(ctx, "defragmenting etcd", host, err)
		}
		return nil
	})
}

// EtcdDisarm clears all alarms of the etcd cluster of the node. If the cause of NOSPACE remains, the
// next write raises it again.
func (a Admin) EtcdDisarm(ctx context.Context, host string) error {
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		if _, err := c.EtcdAlarmDisarm(ctx); err != nil {
			return changeError(ctx, "disarming the etcd alarms", host, err)
		}
		return nil
	})
}
