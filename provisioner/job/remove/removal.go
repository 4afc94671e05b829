package remove

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Removal removes one node from its cluster for good. It stores nothing except that it has begun. The state of the node
// and of the cluster shows which steps are left, so the removal may be killed and started again.
type Removal struct {
	api.RemovalRequest
	nodeJob
	by       string
	unlisted string // the state's machine, if the node has no file
	failure  error  // of the step that has failed
}

// RemovalPlan contains the steps of a removal, and the reasons against it. Its JSON is stable.
type RemovalPlan struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	Host    string `json:"host"`
	Role    string `json:"role,omitempty"`
	// Steps are in the order in which they are done.
	Steps    []string          `json:"steps"`
	Findings []finding.Finding `json:"findings"`
	// Destroys names each disk and volume that the removal wipes (I16).
	Destroys []string `json:"destroys,omitempty"`
	// Skipped are the disks that --wipe-data-disks leaves out.
	Skipped []store.SkippedDisk `json:"skipped,omitempty"`
	// ToMaintenance means that the node stays on in maintenance mode, and Keeps names what stays on its disks.
	ToMaintenance bool     `json:"toMaintenance,omitempty"`
	Keeps         []string `json:"keeps,omitempty"`
	// Next says how it is then installed again.
	Next string `json:"next,omitempty"`
	// Container means that Talos only stops the node, and wipes nothing.
	Container bool `json:"container,omitempty"`

	observed situation
}

// Refused returns the findings that forbid the removal.
func (p RemovalPlan) Refused() []finding.Finding {
	return slices.DeleteFunc(slices.Clone(p.Findings), func(f finding.Finding) bool { return f.Blocks == finding.ScopeNote })
}

// Digest is the same for two plans that destroy the same volumes of the same installation (I15).
func (p RemovalPlan) Digest() string {
	installation := ""
	if p.observed.Machine != nil {
		installation = p.observed.Running.SystemVolume
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []any{p.Cluster, p.Node, p.Host, installation, p.Destroys, p.ToMaintenance}))
	return hex.EncodeToString(sum[:16])
}

// NewRemoval reads the request. by names the person who asks. The request in the options is ignored.
func NewRemoval(ctx context.Context, o cluster.Options, request api.RemovalRequest, by string) (*Removal, error) {
	o.Request = api.UpgradeRequest{Cluster: request.Cluster, EvictBarePods: request.EvictBarePods, DrainTimeout: request.DrainTimeout, OutsideWindow: request.OutsideWindow}
	o.Request.AcceptDegradedStorage = request.AcceptDegradedStorage
	o.Request.NoSnapshot = request.NoSnapshot
	u := cluster.Open(ctx, o)
	r := &Removal{RemovalRequest: request, by: by, nodeJob: nodeJob{id: lifecycle.NewRunID(time.Now()), live: u.Live, u: u, state: lifecycle.Drained}}
	if err := checkDataDisks(request); err != nil {
		return nil, err
	}
	switch {
	case request.ToMaintenance && request.Dead:
		return nil, api.Invalid(errors.New("--to-maintenance needs a reachable node, and --dead an unreachable one"), "use only one of them")
	case request.AcceptDHCP && !request.ToMaintenance:
		return nil, api.Invalid(errors.New("--accept-dhcp only applies to --to-maintenance, without which whole disks are wiped"), "add --to-maintenance")
	}
	var known bool
	if r.node, known = r.live.Member(request.Node); !known {
		if err := r.useStandIn(ctx); err != nil {
			return nil, err
		}
	}
	err := r.live.CheckAccess(r.node)
	if err != nil {
		return nil, api.Invalid(err, "")
	}
	r.u.Software, r.again = rollout.SoftwareRemoval, api.RemovalCommand(r.RemovalRequest)
	r.u.ApplyPolicy()
	r.options, err = r.u.Guards()
	return r, err
}

// Plan looks at the node and its cluster, and changes nothing.
func (r *Removal) Plan(ctx context.Context) (RemovalPlan, error) {
	ctx, end := memo.Share(ctx)
	defer end()
	if err := r.reach(ctx); err != nil {
		return RemovalPlan{}, err
	}
	r.live.Reload(ctx)
	s, err := r.look(ctx)
	if err != nil {
		return RemovalPlan{}, err
	}
	plan := RemovalPlan{Cluster: r.node.Cluster, Node: r.node.Name, Host: s.Host, Role: s.Running.Role, Findings: r.findings(s), Steps: []string{}, Container: s.Running.Container, observed: s}
	plan.ToMaintenance, plan.Keeps, plan.Next = r.ToMaintenance, r.keeps(s), r.nextSteps()
	for _, loss := range preflight.Losses(s.Machine, r.action()) {
		plan.Destroys = append(plan.Destroys, loss.String())
	}
	for _, disk := range s.disks.all.Disks {
		plan.Destroys = append(plan.Destroys, "all of "+disk.String())
	}
	plan.Destroys = append(plan.Destroys, preflight.DescribeData(s.Machine, r.action(), r.consent(s, s.disks.all))...)
	plan.Skipped = s.disks.all.Skipped
	for _, step := range r.steps(s) {
		plan.Steps = append(plan.Steps, step.what)
	}
	if !s.alive() {
		return plan, nil
	}
	found, err := r.guardFindings(ctx)
	plan.Findings = slices.Concat(plan.Findings, found, r.storageFindings(ctx, s), r.snapshotFindings(ctx, s))
	return plan, err
}

// Run removes the node. It makes a new plan while it holds the locks of the cluster.
func (r *Removal) Run(ctx context.Context) error {
	return r.ended(r.roll(ctx, &removalChange{r: r}, r.member))
}

// Remains says which line of the inventory must change, because it would install the node again. It is empty if there is
// no such line.
func (r *Removal) Remains() string {
	if !r.node.Install || r.ToMaintenance {
		return ""
	}
	origin := r.node.Origin("install")
	if origin.File != r.node.File {
		return fmt.Sprintf("%s sets install: true for several nodes: set install: false in %s", origin, r.node.File)
	}
	return fmt.Sprintf("%s still sets install: true: change it to false", origin)
}

// situation is what we know about the node and its cluster.
type situation struct {
	*observation.Machine
	// begun is true if an earlier process has begun the removal.
	begun bool
	// unfinished names an upgrade of the cluster that must end first.
	unfinished string

	object               *workloads.KubernetesNode
	budgets, unevictable []string
	kubernetesErr        error

	vips   []talos.VIP
	vipErr error

	next  unconfigured
	disks dataDisks

	// work is nil until the loop carries out the steps.
	work *rollout.Work
}

// alive says whether the node can leave the cluster by itself.
func (s situation) alive() bool { return s.System == observation.Configured }

// drains says whether the node can be cordoned and drained.
func (s situation) drains() bool { return s.alive() && s.object != nil }

// wiped says whether the machine has no installation after the removal. The disk of a dead machine keeps its machine
// config and its copy of the cluster's data, and so do the volumes of a container.
func (s situation) wiped() bool {
	return s.alive() && !s.Running.Container || s.System == observation.Maintenance
}

// container says whether the node has no hardware to switch or to reinstall. A dead one cannot tell, but has a nodeID.
func (s situation) container() bool { return s.Running.Container || s.Node.NodeID != "" }

// look observes the machine, and asks Kubernetes about the node.
func (r *Removal) look(ctx context.Context) (s situation, err error) {
	ctx, end := memo.Share(ctx) // each step observes the machine again
	defer end()
	if s.Machine, err = r.live.Observe(ctx, observation.Target{Node: r.node, BMC: r.live.AskBMC, Loss: true, Trusts: func(store.Node) bool { return true }}); err != nil {
		return s, err
	}
	// A machine that another kind of removal has silenced will not come back in maintenance mode.
	s.begun = s.Known.Hold != nil && s.Known.Hold.Removed && (s.Known.Hold.ToMaintenance || !r.ToMaintenance)
	if err := lookAtCluster(ctx, r.u, r.options.Kubernetes, &s); err != nil {
		return s, err
	}
	r.lookAtVIPs(ctx, &s)
	if s.kubernetesErr == nil { // otherwise the plan is refused for that
		r.u.ReadClaims(ctx, s.Machine)
	}
	s.next, s.disks = r.lookAtNextBoot(ctx, s), r.lookAtDataDisks(ctx, s.Machine)
	if r.WipeDataDisks == "" {
		s.disks.all.Skipped, err = r.findLeftDisks()
	}
	return s, cmp.Or(err, ctx.Err())
}

// consent returns what the person has allowed for the machine of a plan. disks are those of its data disks that a step wipes.
func (r *Removal) consent(planned situation, disks preflight.DataWipe) preflight.Consent {
	return preflight.Consent{
		Installation: planned.Running.SystemVolume, Volumes: preflight.ParseVolumes(r.WipeVolumes), DataLoss: r.AcceptDataLoss, Dead: r.Dead, Begun: planned.begun,
		Data: disks, Command: r.formatCommand(planned), WithoutKubernetes: planned.begun || planned.work != nil,
	}
}

// formatCommand returns what makes the removal's command with another value of --wipe-volumes.
func (r *Removal) formatCommand(planned situation) func(volumes []string) string {
	return func(volumes []string) string {
		request := r.RemovalRequest
		request.WipeVolumes = strings.Join(volumes, ",")
		request.WipeDataDisks = cmp.Or(string(planned.disks.all.FindSufficientMethod(planned.Machine)), r.WipeDataDisks)

		return api.RemovalCommand(request)
	}
}

// permit is permitStep for a step that destroys no more than the approved plan names.
func (r *Removal) permit(ctx context.Context, planned situation, identify observation.Identify, disks preflight.DataWipe) (preflight.Permit, error) {
	permit, err := r.permitStep(ctx, planned.Host, identify, r.action(), r.consent(planned, disks))
	if err != nil {
		return permit, err
	}
	if err := planned.work.MayDestroy(r.lossesOf(permit.Machine(), disks)); err != nil {
		return preflight.Permit{}, fmt.Errorf("%w; run this again, and review the new plan", err)
	}
	return permit, nil
}

func (r *Removal) lossesOf(m *observation.Machine, disks preflight.DataWipe) []approval.Loss {
	return append(preflight.ForApproval(preflight.Losses(m, r.action())), disks.Losses()...)
}

// lookAtCluster adds to each situation what the state and Kubernetes say.
func lookAtCluster(ctx context.Context, u *cluster.Upgrade, api rollout.Kubernetes, situations ...*situation) error {
	run, found, err := u.Runs().Run(ctx, u.Request.Cluster)
	if err != nil {
		return err
	}
	var turns []rollout.Record
	isUnfinished := found && run.Finished.IsZero()
	if isUnfinished {
		if turns, err = (u.Runs()).Records(ctx, u.Request.Cluster, run.ID); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 3*u.Config.CallTimeout)
	defer cancel()
	objects, silent := api.Nodes(ctx)
	var budgets, unevictable map[string][]string
	checkDrains := sync.OnceValue(func() (err error) {
		budgets, unevictable, err = api.CheckDrains(ctx)
		return err
	})
	for _, s := range situations {
		if s.object, s.kubernetesErr = s.objectIn(objects), silent; s.object != nil {
			s.kubernetesErr = checkDrains()
			s.budgets, s.unevictable = budgets[s.object.Name], unevictable[s.object.Name]
		}
		if isUnfinished && s.takesFurtherNodeOut(turns) {
			s.unfinished = run.ID
		}
	}
	return nil
}

// takesFurtherNodeOut reports whether a job on the node must wait for a stopped rollout. It need not if the node is down, or is the
// only one in its turn, because that rollout may never go on without the job (I24). The preflight guards the quorum in any case.
func (s situation) takesFurtherNodeOut(turns []rollout.Record) bool {
	var inTurn []string
	for _, n := range turns {
		if !slices.Contains([]lifecycle.State{lifecycle.Pending, lifecycle.Upgraded, lifecycle.Held}, n.State) {
			inTurn = append(inTurn, n.Node)
		}
	}
	isOnlyOutOfReach := s.System == observation.Silent && !s.begun && s.object != nil && s.object.Ready
	return (s.alive() || isOnlyOutOfReach) && !slices.Equal(inTurn, []string{s.Node.Name})
}

// objectIn returns the Node object of the machine, or nil.
func (s situation) objectIn(objects []workloads.KubernetesNode) *workloads.KubernetesNode {
	name := s.Node.Name
	if s.alive() {
		name = cmp.Or(s.Running.Kubernetes.Name, name)
	}
	i := slices.IndexFunc(objects, func(k workloads.KubernetesNode) bool { return k.Name == name })
	if i < 0 {
		i = slices.IndexFunc(objects, func(k workloads.KubernetesNode) bool { return slices.Contains(k.Addresses, s.Address()) })
	}
	if i < 0 {
		return nil
	}
	return &objects[i]
}
