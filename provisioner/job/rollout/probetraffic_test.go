package rollout_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// network is a cluster that gets a change of its network.
type network struct {
	*database

	// breaks returns the failure of a path. to is the node at its end, or nil.
	breaks func(from, to *moment, path workloads.ProbePath) error
	// amend may change the drift of a node that differs.
	amend func(*rollout.Drift)
}

func newNetwork(t *testing.T) (*network, rollout.Options) {
	d, o := newDatabase(t)
	d.x.wanted.late = ""
	d.x.observers = []compare.Observer{compare.ObserveTraffic}

	for _, b := range d.controlPlanes() {
		b.k.Labels = map[string]string{constants.LabelNodeRoleControlPlane: ""}
	}

	n := &network{database: d, breaks: func(_, _ *moment, _ workloads.ProbePath) error { return nil }, amend: func(*rollout.Drift) {}}
	o.Kubernetes = n
	o.Configs = networkConfigs{d.x, n}

	return n, o
}

func (n *network) RunProbePod(ctx context.Context, p workloads.ProbePod) error {
	failures := workloads.ProbePathErrors{}

	n.with(func() {
		for _, path := range p.Paths {
			var to *moment
			if b := n.at(path.Host); b != nil {
				to = new(n.x.moment(b))
			}

			if err := n.breaks(new(n.x.moment(n.box(p.Node))), to, path); err != nil {
				failures[path.Name] = err
			}
		}
	})

	if len(failures) > 0 {
		return failures
	}

	return n.database.RunProbePod(ctx, p)
}

type networkConfigs struct {
	*observed

	n *network
}

func (c networkConfigs) Drift(ctx context.Context, node, host, version string) rollout.Drift {
	d := c.observed.Drift(ctx, node, host, version)
	if d.Live {
		c.n.amend(&d)
	}

	return d
}

func (n *network) listChanged() (names []string) {
	for name, b := range n.boxes {
		if b.stored != (modelConfig{}) {
			names = append(names, name)
		}
	}

	return names
}

func TestI21ANetworkChangeIsTakenBackIfANewConnectionFails(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		breaks func(from, to *moment, path workloads.ProbePath) error
		// kept is how many nodes have the change in the end.
		kept int
	}{
		"jumbo frames on both ends": {kept: 1, breaks: func(from, to *moment, _ workloads.ProbePath) error {
			return failIf(to != nil && from.Name != to.Name && from.changed && to.changed, workloads.ErrStalled)
		}},
		"jumbo frames between control planes": {kept: 4, breaks: func(from, to *moment, path workloads.ProbePath) error {
			return failIf(path.Port == constants.EtcdPeerPort && from.changed && to.changed, workloads.ErrStalled)
		}},
		"the API is closed to a node's own pods": {kept: 3, breaks: func(from, to *moment, _ workloads.ProbePath) error {
			return failIf(to != nil && from.Name == to.Name && to.changed, workloads.ErrClosed)
		}},
		"etcd is closed": {kept: 3, breaks: func(_, to *moment, path workloads.ProbePath) error {
			return failIf(path.Port == constants.EtcdPeerPort && to.changed, workloads.ErrClosed)
		}},
		"workers are closed to each other": {kept: 6, breaks: func(from, to *moment, _ workloads.ProbePath) error {
			return failIf(to != nil && from.role == rollout.Worker && to.role == rollout.Worker && to.changed, workloads.ErrClosed)
		}},
		"nothing has worked before": {kept: 6, breaks: func(_, _ *moment, _ workloads.ProbePath) error { return workloads.ErrStalled }},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, o := newNetwork(t)
			n.breaks = tt.breaks

			_, _, err := applyPlan(n.world, o)
			if kept := n.listChanged(); len(kept) != tt.kept || (err == nil) != (tt.kept == len(n.boxes)) {
				t.Errorf("%s: %v have the change, and the run ended with %v", name, kept, err)
			}
		})
	}
}

func failIf(fails bool, err error) error {
	if fails {
		return err
	}

	return nil
}

func TestI21APortInUseMustStayOpenUnlessARuleRestrictsIt(t *testing.T) {
	t.Parallel()

	for cause, isKept := range map[string]bool{"forgotten": false, "restricted": true, "closed before": true, "its Service is deleted": true} {
		synctest.Test(t, func(t *testing.T) {
			n, o := newNetwork(t)
			n.ports = []workloads.Port{{Number: 30080, Owner: "Service shop/web", IsNodePort: true}}
			n.amend = func(d *rollout.Drift) { d.RestrictsPort = func(int) bool { return cause == "restricted" } }
			n.x.fails = func(probe string, at moment) bool {
				if at.changed && cause == "its Service is deleted" {
					n.ports = nil
				}

				return probe == "port 30080" && (at.changed || cause == "closed before")
			}

			_, result, err := applyPlan(n.world, o)
			if isKept {
				n.x.wantKept(err)
			} else {
				n.x.wantUndone(result, err, "30080 for Service shop/web")
			}
		})
	}
}

func TestI21TheResultNamesOnlyProbesThatHavePassedAsChecked(t *testing.T) {
	t.Parallel()

	for _, changesNetwork := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			n, o := newNetwork(t)
			n.x.fails = func(probe string, at moment) bool { return probe == "kubelet" && at.Name == "w-1" }

			if !changesNetwork {
				n.x.observers = nil
			}

			_, result, err := applyPlan(n.world, o)
			n.x.wantKept(err)

			has := func(code finding.Code, text string) bool {
				return slices.ContainsFunc(result.Findings, func(f finding.Finding) bool { return f.Code == code && strings.Contains(f.Text, text) })
			}

			isRight := has(finding.CodeProbed, "packets") == changesNetwork && has(finding.CodeNotProbed, "packets") != changesNetwork
			if !isRight || !has(finding.CodeNotProbed, "NodePorts") || !has(finding.CodeProbed, "5 of 6") {
				t.Errorf("with a change of the network (%t), the result has %v", changesNetwork, result.Findings)
			}
		})
	}
}

func TestALabelThatLeavesAWorkloadWithoutANodeNeedsConsent(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct{ strands, consents, isKept bool }{
		"nothing selects it": {isKept: true},
		"without consent":    {strands: true},
		"with consent":       {strands: true, consents: true, isKept: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, o := newNetwork(t)
			n.amend = func(d *rollout.Drift) {
				d.NodeChange = workloads.MarksChange{Before: workloads.NodeMarks{Labels: map[string]string{"tier": "web"}}}
				d.MayBreakScheduling = tt.consents
			}

			if tt.strands {
				n.stranded = []workloads.Ref{{Kind: "Deployment", Namespace: "shop", Name: "web"}}
			}

			plan, _, err := applyPlan(n.world, o)
			if (err == nil) != tt.isKept || (len(n.listChanged()) > 0) != tt.isKept {
				t.Errorf("%s: %v have the change, and the run ended with %v", name, n.listChanged(), err)
			}

			if isNamed := strings.Contains(findingOf(plan, finding.CodeDowntime).Text, "shop/web"); isNamed != tt.strands {
				t.Errorf("%s: the plan has %v", name, plan.All())
			}
		})
	}
}

// partitioned is an etcd whose members only reach each other once one of the two has the new config.
type partitioned struct{ *observed }

func (p partitioned) EtcdStatus(ctx context.Context, host string) (talos.MemberStatus, error) {
	status, err := p.observed.EtcdStatus(ctx, host)

	p.with(func() {
		isRepaired := func(b *box) bool { return p.moment(b).changed }
		isLeader := p.at(host).Name == p.leader && slices.ContainsFunc(p.controlPlanes(), isRepaired)

		if !isLeader && !isRepaired(p.at(host)) {
			status.Leader = 0
		}
	})

	return status, err
}

func TestI24WithoutALeaderAConfigWithoutARebootGoesToEveryControlPlane(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct{ reboots, isAutomatic, isSent bool }{
		"a person sends it": {isSent: true},
		"it needs a reboot": {reboots: true},
		"a daemon sees it":  {isAutomatic: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, 1, "v1.13.4")
			o := w.options("v1.13.4")
			x := observe(w, &o)
			o.Talos = partitioned{x}
			o.Automatic = tt.isAutomatic

			if tt.reboots {
				x.wanted.late = "new"
			}

			_, _, err := applyPlan(w, o)

			switch {
			case tt.isSent:
				x.wantKept(err)
			case err == nil || len(x.tried) > 0:
				t.Errorf("%s: %v have tried it, and the run ended with %v", name, x.tried, err)
			}
		})
	}
}

// A resumed turn would silently skip a probe whose stored name it does not know.
func TestTheProbesKeepTheNamesThatRecordsStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, o := newNetwork(t)
		n.x.wanted.late = "new"
		n.x.observers = append(n.x.observers, compare.ObservePull)
		n.ports = []workloads.Port{{Number: 30080, Owner: "Service shop/web", IsNodePort: true}}

		_, _, err := applyPlan(n.world, o)
		stored := n.records["w-1"].Probes

		for _, name := range []string{
			"resolve names", "start a pod", "pass traffic to a pod", "look up a Service", "serve its kubelet API", "keep its pods", "pull from ",
			"reach the Kubernetes API from a pod", "resolve a Service by its full name", "be reached by k-cp-1 at its kubelet", "be reached on port 30080",
		} {
			if !slices.ContainsFunc(stored, func(probe string) bool { return strings.HasPrefix(probe, name) }) {
				t.Errorf("the record has %q, and lacks %q: %v", stored, name, err)
			}
		}
	})
}

// Two nodes agree on the smaller of their MTUs.
func TestI21ALargerMTUOfASingleNodeIsNamedAsNotChecked(t *testing.T) {
	t.Parallel()

	for _, isSingle := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			n, o := newNetwork(t)
			n.x.report = func(b *box, isChanged bool, _ time.Duration) talos.Effects {
				if isChanged && (b.Name == "w-1" || !isSingle) {
					return talos.Effects{MTUs: map[string]uint32{"eth0": 9000}}
				}

				return talos.Effects{MTUs: map[string]uint32{"eth0": 1500}}
			}

			_, result, err := applyPlan(n.world, o)
			n.x.wantKept(err)

			isNamed := slices.ContainsFunc(result.Findings, func(f finding.Finding) bool {
				return f.Code == finding.CodeNotProbed && strings.Contains(f.Text, "9000") && strings.Contains(f.Text, "w-1")
			})
			if isNamed != isSingle {
				t.Errorf("with a single node (%t), the result has %v", isSingle, result.Findings)
			}
		})
	}
}

// hangingKubelet is a cluster in which the call of a changed node's kubelet lasts until its caller gives up.
type hangingKubelet struct{ *network }

func (k hangingKubelet) ProbeKubelet(ctx context.Context, node string) error {
	isTried := false

	k.with(func() { isTried = k.x.moment(k.box(node)).changed })

	if isTried {
		<-ctx.Done()
	}

	return ctx.Err()
}

func TestI24AProbeThatTheTimerCutsOffDoesNotReplaceTheCauseOfARollback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, o := newNetwork(t)
		o.Kubernetes = hangingKubelet{n}
		o.Timeouts.Try = time.Minute
		o.Timeouts.Call = time.Minute

		// The last attempt gets past the peers, as it does when Talos has just rolled the node back.
		n.breaks = func(_, to *moment, _ workloads.ProbePath) error {
			return failIf(to != nil && to.changed && to.since < 30*time.Second, workloads.ErrStalled)
		}

		_, result, err := applyPlan(n.world, o)
		n.x.wantUndone(result, err, workloads.ErrStalled.Error())
	})
}
