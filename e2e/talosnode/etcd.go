package talosnode

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// alarm is an etcd alarm of one member.
type alarm struct {
	Member uint64
	Kind   machine.EtcdMemberAlarm_AlarmType
}

// raise adds an alarm that is not there yet. The caller holds the lock.
func (c *cluster) raise(a alarm) {
	if !slices.Contains(c.alarms, a) {
		c.alarms = append(c.alarms, a)
	}
}

// listAlarms returns the alarms as the API has them. The caller holds the lock.
func (c *cluster) listAlarms() []*machine.EtcdMemberAlarm {
	all := make([]*machine.EtcdMemberAlarm, 0, len(c.alarms))
	for _, a := range c.alarms {
		all = append(all, &machine.EtcdMemberAlarm{MemberId: a.Member, Alarm: a.Kind})
	}
	return all
}

// members returns the peers with an etcd member. The caller holds the lock.
func (c *cluster) members() []*peer {
	var all []*peer
	for _, p := range c.sorted {
		if p.etcd != 0 {
			all = append(all, p)
		}
	}
	return all
}

// voters returns the members that vote. The caller holds the lock.
func (c *cluster) voters() []*peer {
	var all []*peer
	for _, p := range c.members() {
		if !p.fault.Learner {
			all = append(all, p)
		}
	}
	return all
}

// quorum reports whether more than half of the voters run. The caller holds the lock.
func (c *cluster) quorum() bool {
	voters, up := c.voters(), 0
	for _, p := range voters {
		if p.serves {
			up++
		}
	}
	for _, p := range c.sorted {
		if p.lostMember != 0 {
			voters = append(voters, p)
		}
	}
	return up > 0 && up*2 > len(voters)
}

// elect makes a running member the leader if there is none. The caller holds the lock.
func (c *cluster) elect() {
	forming := c.forming
	c.forming = false
	if !c.quorum() {
		if c.leader != 0 && !forming {
			c.outages++
		}
		c.leader = 0
		return
	}
	var first uint64
	for _, p := range c.voters() {
		if p.serves && p.etcd == c.leader {
			return
		}
		if p.serves && first == 0 {
			first = p.etcd
		}
	}
	c.leader = first
	c.term++
}

// healthy reports whether etcd accepts writes.
func (c *cluster) healthy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.quorum()
}

// forfeit gives the leadership to another running member and returns its name. It returns "" if the
// member is not the leader or no other member runs.
func (c *cluster) forfeit(member uint64) (heir string) {
	c.change(func() {
		if c.leader != member {
			return
		}
		for _, p := range c.voters() {
			if p.serves && p.etcd != member {
				c.leader, heir = p.etcd, p.hostname
				c.term++
				return
			}
		}
	})
	return heir
}

// remove removes a member from etcd and reports whether it existed.
func (c *cluster) remove(member uint64) (found bool) {
	c.change(func() {
		for _, p := range c.members() {
			if p.etcd == member {
				p.etcd, found = 0, true
				p.serve(false)
				c.removed = append(c.removed, member)
			}
		}
	})
	return found
}

// Outages returns how often etcd of the named cluster has lost its quorum.
func (c *Clusters) Outages(cluster string) (count int) {
	for _, one := range c.named(cluster) {
		one.read(func() { count += one.outages })
	}
	return count
}

// RaiseAlarm makes a member of the named cluster's etcd raise an alarm. It reports whether the
// cluster has such a member.
func (c *Clusters) RaiseAlarm(cluster, hostname string, kind machine.EtcdMemberAlarm_AlarmType) (found bool) {
	for _, one := range c.named(cluster) {
		one.change(func() {
			for _, p := range one.members() {
				if p.hostname == hostname {
					one.raise(alarm{p.etcd, kind})
					found = true
				}
			}
		})
	}
	return found
}
