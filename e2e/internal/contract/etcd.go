package contract

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/etcd"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"google.golang.org/grpc/codes"
)

// lists succeeds if the node's etcd has exactly these voting members.
func (n node) lists(members ...node) look {
	want := make([]string, 0, len(members))
	for _, m := range members {
		want = append(want, fmt.Sprintf("%s [https://%s:2380] false", m.name(), m.address))
	}
	slices.Sort(want)
	return n.call(func(ctx context.Context, c *client.Client) error {
		answer, err := c.EtcdMemberList(ctx, &machine.EtcdMemberListRequest{})
		if err != nil {
			return err
		}
		var got []string
		for _, m := range answer.GetMessages()[0].GetMembers() {
			got = append(got, fmt.Sprint(m.GetHostname(), " ", m.GetPeerUrls(), " ", m.GetIsLearner()))
		}
		slices.Sort(got)
		return expect(fmt.Sprint(got), fmt.Sprint(want), nil)
	})
}

func (n node) member() (status *machine.EtcdMemberStatus) {
	n.Helper()
	n.eventually("its member knows a leader", n.call(func(ctx context.Context, c *client.Client) error {
		answer, err := c.EtcdStatus(ctx)
		if err != nil {
			return err
		}
		status = answer.GetMessages()[0].GetMemberStatus()
		return expect(status.GetLeader() != 0, true, nil)
	}))
	return status
}

func (n node) forfeit(heir *string) look {
	return n.call(func(ctx context.Context, c *client.Client) error {
		answer, err := c.EtcdForfeitLeadership(ctx, &machine.EtcdForfeitLeadershipRequest{})
		if err == nil {
			*heir = answer.GetMessages()[0].GetMember()
		}
		return err
	})
}

func (n node) remove(member uint64) look {
	return n.call(func(ctx context.Context, c *client.Client) error {
		return c.EtcdRemoveMemberByID(ctx, &machine.EtcdRemoveMemberByIDRequest{MemberId: member})
	})
}

func leads(m *machine.EtcdMemberStatus) bool { return m.GetLeader() == m.GetMemberId() }

func (s suite) etcdLeadership() {
	all := s.controlPlanes()
	for _, n := range all {
		s.eventually("it lists the control planes", n.lists(all...))
	}
	s.must("a worker has no etcd", s.worker().call(func(ctx context.Context, c *client.Client) error {
		_, err := c.EtcdMemberList(ctx, &machine.EtcdMemberListRequest{})
		return expect(client.StatusCode(err), codes.Unimplemented, nil)
	}))

	// On a busy host, etcd may elect another leader at any time. Then the step is repeated.
	holder := s.vipHolder(all)
	s.eventually("only the leader forfeits, to the member that it names", func(ctx context.Context) error {
		at := slices.IndexFunc(all, func(n node) bool { return leads(n.member()) })
		if at < 0 {
			return errors.New("no member leads")
		}
		leader, heir := all[at], ""
		if err := leader.besides()[0].forfeit(&heir)(ctx); err != nil || heir != "" {
			return expect(heir, "", err)
		}
		err := leader.forfeit(&heir)(ctx)
		return expect(slices.ContainsFunc(leader.besides(), func(n node) bool { return n.name() == heir && leads(n.member()) }), true, err)
	})
	s.keeps("the VIP does not follow the leader", holder.holdsVIP(true))
}

// stores succeeds if the node's etcd reports this storage version.
func (n node) stores(version string) look {
	return func(context.Context) error { return expect(n.member().GetStorageVersion(), version, nil) }
}

// etcdDowngrade does what the plan advises before a downgrade of Talos. The members keep running their etcd.
func (s suite) etcdDowngrade() {
	all := s.controlPlanes()
	enable := func(version string) look {
		return all[0].call(func(ctx context.Context, c *client.Client) error {
			_, err := c.EtcdDowngradeEnable(ctx, &machine.EtcdDowngradeEnableRequest{Version: version})
			return err
		})
	}
	minor := 7
	if s.isTalos113() {
		minor = 6
	}
	older := func(by int) string { return fmt.Sprintf("3.%d", minor-by) }
	s.must("two minor versions are refused", func(ctx context.Context) error { return expect(enable(older(2))(ctx) != nil, true, nil) })
	for _, n := range all {
		s.eventually("its storage has the version of its etcd", n.stores(older(0)+".0"))
	}
	s.must("one member enables the downgrade", enable(older(1)))
	for _, n := range all {
		s.eventually("its storage has the older version", n.stores(older(1)+".0"))
	}
}

// awaitOutOfEtcd waits for what the loss of its member does to a control plane.
func (n node) awaitOutOfEtcd() {
	n.Helper()
	n.eventually("the machine is not ready", n.unreadyFor("services"))
	n.eventually("its static pods are withdrawn", func(ctx context.Context) error {
		defined, err := list[*k8s.StaticPod](ctx, n)
		return expect(len(defined), 0, err)
	})
}

func (s suite) etcdRemoval() {
	removed := s.vipHolder(s.controlPlanes())
	leaves, stays := removed.besides()[0], removed.besides()[1]
	s.must("an unknown member is not found", func(ctx context.Context) error {
		return expect(client.StatusCode(stays.remove(1)(ctx)), codes.NotFound, nil)
	})

	s.eventually("another member removes the holder of the VIP", stays.remove(removed.member().GetMemberId()))
	s.eventually("two members are left", stays.lists(leaves, stays))
	s.eventually("it loses the VIP", removed.holdsVIP(false))
	s.vipHolder(removed.besides())
	removed.awaitOutOfEtcd()

	s.eventually("a member leaves", leaves.call(func(ctx context.Context, c *client.Client) error {
		return c.EtcdLeaveCluster(ctx, &machine.EtcdLeaveClusterRequest{})
	}))
	s.eventually("one member is left", stays.lists(stays))
	leaves.awaitOutOfEtcd()
	s.must("the last member cannot forfeit", func(ctx context.Context) error {
		return expect(client.StatusCode(stays.forfeit(new(string))(ctx)), codes.Unknown, nil)
	})
}

func (s suite) etcdMaintenance() {
	for _, n := range s.controlPlanes() {
		before := n.member()
		s.must("defragment", n.call(func(ctx context.Context, c *client.Client) error {
			_, err := c.EtcdDefragment(ctx)
			return err
		}))
		after := n.member()
		// A few pages are always free, and Kubernetes goes on writing.
		if free := after.GetDbSize() - after.GetDbSizeInUse(); free > 512<<10 || after.GetDbSizeInUse() == 0 || after.GetMemberId() != before.GetMemberId() {
			s.Errorf("the member was %v, and is %v", before, after)
		}
	}
	s.must("a disarm without alarms returns none", s.controlPlanes()[0].call(func(ctx context.Context, c *client.Client) error {
		answer, err := c.EtcdAlarmDisarm(ctx)
		if err != nil {
			return err
		}
		return expect(len(answer.GetMessages()[0].GetMemberAlarms()), 0, nil)
	}))
}

func (s suite) etcdMembership() {
	hasResource := !s.isTalos113() && !strings.HasPrefix(s.Version, "v1.14.")

	s.eventually("a member reports its phase since Talos 1.15", func(ctx context.Context) error {
		status, err := get[*etcd.MembershipStatus](ctx, s.controlPlanes()[0], etcd.MembershipStatusID)
		if err != nil {
			return expect(hasResource, false, nil)
		}

		return expect(status.TypedSpec().Phase, etcd.MembershipPhaseMember, expect(hasResource, true, nil))
	})
}
