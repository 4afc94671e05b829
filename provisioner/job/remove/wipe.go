package remove

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/diskwipe"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Wipe wipes data disks of one node. It stores nothing by which a daemon could continue it.
type Wipe struct {
	nodeJob
	request api.WipeRequest
	method  talos.WipeMethod

	// The following fields are set by Plan.
	machine *observation.Machine
	consent preflight.Consent
	// reboot is nil unless a disk is only released by a reset.
	reboot     *cluster.Upgrade
	rebootPlan rollout.Plan
}

// NewWipe reads the request. The request in the options is ignored.
func NewWipe(ctx context.Context, o cluster.Options, r api.WipeRequest) (*Wipe, error) {
	method, err := preflight.ParseMethod("method", cmp.Or(r.Method, string(talos.WipeFast)))
	if err != nil {
		return nil, api.Invalid(err, "")
	}
	o.Request = api.UpgradeRequest{
		Cluster: r.Cluster, OutsideWindow: r.OutsideWindow, NoDrain: r.NoDrain, NoHealth: r.NoHealth, NoSnapshot: r.NoSnapshot, SingleNode: r.SingleNode,
		EvictBarePods: r.EvictBarePods, DrainTimeout: r.DrainTimeout, AcceptDegradedStorage: r.AcceptDegradedStorage,
	}
	u := cluster.Open(ctx, o)
	w := &Wipe{
		request: r, method: method,
		nodeJob: nodeJob{id: lifecycle.NewRunID(time.Now()), live: u.Live, u: u, again: api.WipeCommand(r), state: lifecycle.Upgrading},
	}
	var known bool
	if w.node, known = u.Live.Member(r.Node); !known {
		return nil, api.Invalid(fmt.Errorf("the inventory has no node %s in %s", r.Node, r.Cluster), "")
	}
	for _, n := range u.Live.Nodes() {
		if n.Name != r.Node {
			u.Exclude = append(u.Exclude, n.Name)
		}
	}
	u.Software, u.SkipsChecks = rollout.SoftwareWipe, r.SkipChecks
	w.options, err = u.Guards()
	w.options.NoDrain, w.options.Snapshots = r.NoDrain, nil // no data disk has etcd's data
	return w, err
}

// Plan looks at the node and its disks, and changes nothing.
func (w *Wipe) Plan(ctx context.Context) (api.WipePlan, error) {
	w.live.Reload(ctx)
	m, err := w.live.Observe(ctx, observation.Target{Node: w.node, BMC: w.live.AskBMC, Loss: true, Trusts: func(store.Node) bool { return true }})
	if err != nil {
		return api.WipePlan{}, err
	}
	w.readDisks(ctx, m)
	if m.Usage != nil {
		w.u.ReadClaims(ctx, m)
	}
	w.machine, w.reboot = m, nil
	w.consent = preflight.Consent{Installation: m.Running.SystemVolume, Volumes: preflight.ParseVolumes(w.request.WipeVolumes), Command: w.commandWith}
	_, refusals := preflight.Check(m, preflight.WipeData, w.consent)
	if refusals == nil { // the disks of another machine would only confuse
		if refusals, err = w.planDisks(); err != nil {
			return api.WipePlan{}, err
		}
	}
	found := w.preflightFindings(refusals...)
	if m.System != observation.Maintenance {
		more, err := w.planGuards(ctx)
		if err != nil {
			return api.WipePlan{}, err
		}
		found = append(found, more...)
	}
	return w.describe(found), ctx.Err()
}

// commandWith returns the wipe's command with another value of --wipe-volumes.
func (w *Wipe) commandWith(volumes []string) string {
	request := w.request
	request.WipeVolumes = strings.Join(volumes, ",")
	request.Method = string(w.consent.Data.FindSufficientMethod(w.machine))
	request.NoDrain = request.NoDrain || w.lacksLease()

	return api.WipeCommand(request)
}

// lacksLease reports whether the wipe of a running node would fail at the cluster's Lease. It needs no drain, and so no more of
// Kubernetes than that.
func (w *Wipe) lacksLease() bool {
	claims := w.machine.Claims
	isUnreachable := claims != nil && claims.Err != nil && claims.APIFails

	return isUnreachable && w.machine.System == observation.Configured && !w.request.NoDrain && !w.request.Reboot
}

// planDisks adds the disks of the request to the consent.
func (w *Wipe) planDisks() (refusals []preflight.Refusal, err error) {
	w.consent.Data = preflight.DataWipe{Method: w.method, Reboot: w.request.Reboot}
	if w.machine.Usage != nil {
		if w.consent.Data.Disks, err = preflight.SelectDisks(w.machine, w.request.Disks); err != nil {
			return nil, api.Invalid(err, "")
		}
		w.request.Disks = diskwipe.StableNames(w.consent.Data.Disks)
		w.again = api.WipeCommand(w.request)
	}
	_, refusals = preflight.Check(w.machine, preflight.WipeData, w.consent)
	return refusals, nil
}

// planGuards returns what the cluster has against the wipe of a member, and plans its reboot if it needs one.
func (w *Wipe) planGuards(ctx context.Context) ([]finding.Finding, error) {
	switch run, stored, err := (w.u.Runs()).Run(ctx, w.node.Cluster); {
	case err != nil:
		return nil, err
	case stored && run.Finished.IsZero(): // it may be the reboot of this wipe, and the reason why the node is silent
		return []finding.Finding{{Code: CodeUnfinished, Blocks: finding.ScopeRun, Text: "a rollout of the cluster is unfinished: " + run.ID, Hint: "first run " + advice.Resume.Of(w.node.Cluster).Inline()}}, nil
	case w.machine.System != observation.Configured:
		return nil, nil
	}
	found, err := w.guardFindings(ctx)
	if err != nil {
		return nil, err
	}
	if w.lacksLease() {
		f := finding.Find(finding.CodeKubernetesAPI, "", "%v", w.machine.Claims.Err)
		f.Hint = "bring it back, or go on without the cluster's Lease by adding --no-drain"
		found = append(found, f)
	}
	if _, busy := w.consent.Data.Split(w.machine); !busy.Reboot || len(busy.Disks) == 0 {
		return found, nil
	}
	more, err := w.planReboot(ctx)
	return append(found, more...), err
}

// planReboot plans an ordinary rollout, so that the node is drained and etcd keeps its quorum (I13, I17). Only its order to reboot
// is another one. So after an interruption, `provision resume` brings the node back, and wipes nothing.
func (w *Wipe) planReboot(ctx context.Context) (found []finding.Finding, err error) {
	o := w.u.Options
	o.Request.Reboot, o.Request.Nodes = true, w.node.Name
	u := cluster.Open(w.u.Ctx, o)
	u.Exclude, u.SkipsChecks, u.PartOf = w.u.Exclude, w.u.SkipsChecks, w.id
	u.Live.Follow(w.newest)
	if w.rebootPlan, err = u.Plan(ctx); err != nil {
		return nil, err
	}
	w.reboot = u
	for _, f := range w.rebootPlan.All() {
		f.Hint = kinds.OmitExclude(string(f.Code), f.Hint)
		switch {
		case f.Code == finding.CodeCheckPassed, f.Code == finding.CodeCheckFailed: // guardFindings has them
		case f.Blocks == finding.ScopeRun, f.Node == w.node.Name, f.Node == "":
			found = append(found, f)
		}
	}
	if !w.rebootPlan.Has(rollout.ActionUpgrade) && !slices.ContainsFunc(found, isRefusal) {
		found = append(found, finding.Find(finding.CodeUnreachable, w.node.Name, "it cannot be rebooted now"))
	}
	return found, nil
}

func isRefusal(f finding.Finding) bool { return f.Blocks != finding.ScopeNote }

// describe returns the plan for people. One with a refusal has no digest, so no request can confirm it.
func (w *Wipe) describe(found []finding.Finding) api.WipePlan {
	m, data := w.machine, w.consent.Data
	plan := api.WipePlan{
		Cluster: w.node.Cluster, Node: w.node.Name, Host: m.Host, Maintenance: m.System == observation.Maintenance, Method: string(w.method),
		Disks: append([]store.DataDisk{}, data.Disks...), Reboots: w.reboot != nil, Steps: []string{}, Refusals: []api.Obstacle{},
	}
	for _, f := range found {
		if isRefusal(f) {
			plan.Refusals = append(plan.Refusals, api.Obstacle{Code: string(f.Code), Text: strings.TrimPrefix(f.Node+": "+f.Text, ": "), Hint: f.Hint})
		} else if f.Code != finding.CodeCheckPassed {
			plan.Notes = append(plan.Notes, f.Text)
		}
	}
	if len(plan.Refusals) > 0 {
		plan.Command = w.remedy(found)
		return plan
	}
	if _, busy := data.Split(m); plan.Reboots {
		plan.Steps = append(plan.Steps, "reboot it as `provision reboot` does, and let Talos release "+diskwipe.Names(busy.Disks)+" with the method fast")
	}
	plan.Steps = append(plan.Steps, "wipe "+diskwipe.Describe(data), "verify that Talos finds nothing there")
	for _, text := range preflight.DescribeData(m, preflight.WipeData, w.consent) {
		plan.Notes = append(plan.Notes, "this will be LOST: "+text)
	}
	if warning := preflight.WarnOfUnreadClaims(m); warning != "" {
		plan.Notes = append(plan.Notes, warning)
	}
	plan.Notes = append(plan.Notes, data.Warnings(m)...)
	if caveat := diskwipe.Caveat(data); caveat != "" {
		plan.Notes = append(plan.Notes, caveat)
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []any{plan.Cluster, plan.Node, plan.Host, w.consent.Installation, plan.Steps, data.Disks}))
	plan.Digest = hex.EncodeToString(sum[:16])
	return plan
}

// remedy returns the command with the flags that lift all refusals, or "" if a flag does not lift one of them.
func (w *Wipe) remedy(found []finding.Finding) string {
	r, m := w.request, w.machine
	for _, f := range found {
		switch {
		case !isRefusal(f):
		case f.Code == finding.Code(preflight.CodeCephLabels):
			r.Method = string(talos.WipeZeroes)
		case f.Code == finding.Code(preflight.CodeDiskBusy) && m.System == observation.Configured:
			r.Reboot = true
		case f.Code == finding.Code(preflight.CodeVolumes) && m.VolumesErr == nil:
			r.WipeVolumes = strings.Join(preflight.NameData(m, preflight.WipeData, w.consent), ",")
		case f.Code == finding.CodeKubernetesAPI && w.lacksLease():
			r.NoDrain = true
		case f.Code == CodeWindow:
			r.OutsideWindow = true
		case f.Code == finding.CodeCheckFailed:
			r.SkipChecks = true
		case f.Code == finding.CodeStorageDegraded:
			r.AcceptDegradedStorage = true
		case f.Code == finding.CodeSnapshot:
			r.NoSnapshot = true
		case f.Code == finding.CodeSingleNode:
			r.SingleNode = true
		default:
			return ""
		}
	}
	return api.WipeCommand(r)
}
