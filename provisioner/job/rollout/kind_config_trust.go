package rollout

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// checkTrust finds what forbids a change of the cluster's CAs, keys or tokens, and stores in the survey which role must go first.
func (k configChange) checkTrust(ctx context.Context, s *Survey) []finding.Finding {
	if !slices.ContainsFunc(s.Machines, func(m Machine) bool { return m.Drift.NewHoldings != nil }) {
		return nil
	}
	var found []finding.Finding
	members, inStep := make([]rotation.Member, 0, len(s.Machines)), k.r.o.Rotation != nil
	for i := range s.Machines {
		m := &s.Machines[i]
		member, err := k.memberOf(ctx, *m)
		leftOut := k.r.o.Excludes(*m) || m.Held != ""
		switch {
		case err != nil && leftOut, errors.Is(err, errNoConfig):
			found = append(found, finding.Find(finding.CodeMemberLeftOut, m.Name, "the cluster's secrets change, and it is not known what this member accepts: %v", err))
		case err != nil: // it is in its turn, or the plan says why it was not compared
		case inStep && leftOut && !m.InFlight:
			found = append(found, finding.Find(finding.CodeMemberLeftOut, m.Name, "it is held or excluded, and every member must get each pass of a rotation"))
		default:
			members = append(members, member)
		}
		if !member.ControlPlane && !member.Now[rotation.TrustdToken].Equal(member.Next[rotation.TrustdToken]) {
			m.Running.Failures = slices.DeleteFunc(slices.Clone(m.Running.Failures), isRefusedByTrustd)
		}
	}
	for _, stranger := range s.Strangers {
		if !slices.ContainsFunc(s.Machines, func(m Machine) bool { return slices.Contains(stranger.Addresses, m.Host) }) {
			found = append(found, finding.Find(finding.CodeMemberLeftOut, "", "the cluster's secrets change, and the Node %s is not in the inventory", stranger.Name))
		}
	}
	if rotation.Switches(members, rotation.KubernetesCA) {
		k.r.switchesCA.Store(true)
		for i := range s.Machines {
			s.Machines[i].Running = k.r.excuseOtherCA(s.Machines[i].Running)
		}
	}
	workersFirst, err := rotation.Order(members, inStep && k.r.o.Rotation.Unissued())
	if refused := slices.ContainsFunc(s.Machines, func(m Machine) bool { return hasCode(m.Drift.Findings, finding.CodeConfigForbidden) }); err != nil && !refused {
		f := finding.Find(finding.CodeConfigForbidden, "", "%v", err)
		f.Hint = "take that step first, or let " + advice.Rotate.Of(k.r.o.Cluster).Inline() + " take all of them"
		found = append(found, f)
	}
	s.firstRole = map[bool]string{true: Worker, false: ControlPlane}[workersFirst]
	return found
}

// excuseOtherCA drops the failures that only the rest of a switch of the Kubernetes CA can cure. The controllers of a control plane
// trust just its own CA (NewTemporaryClientControlPlane in Talos' pkg/kubernetes), and KubePrism leads them to any API server.
func (r *Runner) excuseOtherCA(seen talos.Running) talos.Running {
	if seen.Role == ControlPlane && r.switchesCA.Load() {
		seen.Failures = slices.DeleteFunc(slices.Clone(seen.Failures), func(f talos.Failure) bool {
			return strings.HasPrefix(f.Source, "k8s.") && strings.Contains(f.Message, "tls: failed to verify certificate")
		})
	}
	return seen
}

func hasCode(found []finding.Finding, code finding.Code) bool {
	return slices.ContainsFunc(found, func(f finding.Finding) bool { return f.Code == code })
}

// isRefusedByTrustd matches what a worker reports between the new token of the control planes and its own. Only its turn cures that.
func isRefusedByTrustd(f talos.Failure) bool { return f.Source == "secrets.APIController" }

var (
	errNoConfig    = errors.New("the inventory has no machine config for it")
	errNotCompared = errors.New("its machine config cannot be read")
)

// memberOf also reads a node that the rollout leaves out, which then keeps what it has.
func (k configChange) memberOf(ctx context.Context, m Machine) (member rotation.Member, err error) {
	d := m.Drift
	if k.r.o.Excludes(m) && m.Running.Reached {
		d = k.r.o.Configs.Drift(ctx, m.Name, m.Host, m.Running.Version)
	}
	switch {
	case m.Running.Reached && d.Holdings == nil && len(d.Findings) == 0:
		return member, errNoConfig
	case d.Holdings == nil:
		return member, errNotCompared
	}
	member = rotation.Member{Name: m.Name, ControlPlane: m.Running.Role == ControlPlane, Next: d.NewHoldings}
	if member.Now, err = d.Holdings(); member.Next == nil || k.r.o.Excludes(m) || m.Held != "" {
		member.Next = member.Now
	}
	return member, err
}

// leadingRole returns the nodes that go before all others, even before a canary of the other role.
func (p planner) leadingRole(turns []Turn, leading []string) []string {
	switch p.firstRole {
	case ControlPlane:
		controlPlanes := slices.DeleteFunc(slices.Clone(turns), func(t Turn) bool { return !t.ControlPlane })
		return slices.Concat(slices.Concat(Order(controlPlanes, leading, 1)...), leading)
	case Worker:
		return slices.DeleteFunc(leading, func(name string) bool {
			return slices.ContainsFunc(turns, func(t Turn) bool { return t.Node == name && t.ControlPlane })
		})
	}
	return leading
}
