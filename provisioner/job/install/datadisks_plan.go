package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/diskwipe"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// judgeData adds the data disks to the decision about a node. Only a request that a person confirms selects any. A daemon goes on
// with those in the record of the interrupted run (I18).
func (pl *planner) judgeData(ctx context.Context, p PlanNode, m *observation.Machine, request Request, unfinished string) PlanNode {
	if p.failure != nil {
		return p
	}
	var left *store.DataWipe
	if m.Record.Run == unfinished {
		left = m.Record.DataWipe
	}
	resumes := left != nil && p.Action == api.ActionResume
	switch {
	case !p.Reinstall, request.Automatic:
	case request.Continued && resumes:
		request.WipeDataDisks = talos.WipeMethod(left.Method)
		return pl.withDataWipe(p, consentTo(left), request)
	case request.Continued, request.WipeDataDisks == "":
	case resumes && left.Method == string(request.WipeDataDisks):
		return pl.withDataWipe(p, consentTo(left), request)
	case p.awaitsConfig():
		return pl.selectDataDisks(ctx, p, m, request)
	default:
		p.Warnings = append(p.Warnings, "its data disks are not wiped, because it was reinstalled already: use `provision wipe`")
		return p
	}
	if left == nil || len(left.Disks) == 0 || !p.awaitsConfig() {
		return p
	}
	request.WipeDataDisks = talos.WipeMethod(left.Method)
	text := fmt.Sprintf("run %s has not finished wiping %s", unfinished, diskwipe.Names(left.Disks))
	if m.System != observation.Maintenance && lifecycle.State(m.Record.State) != lifecycle.Maintenance { // a hold might leave it off (I6)
		p.Reason += "; its data disks are no longer wiped"
		p.Warnings = append(p.Warnings, text+", and this plan keeps them; to wipe them, run "+reinstallCommand(p.node, request))
		return p
	}
	f := held(api.CauseVolumes, "%s", text)
	f.Hint = "to keep them as they are, retry; to wipe them, run " + reinstallCommand(p.node, request)
	return p.refuseData(f)
}

// awaitsConfig reports whether a machine is in maintenance or on its way there, and no machine config was sent to it.
func (p PlanNode) awaitsConfig() bool {
	return p.Action == api.ActionInstall || p.state == lifecycle.Maintenance || p.Action == api.ActionResume && beforeConfig(p.record)
}

// selectDataDisks reads the data disks of a machine, and adds them to its plan if the preflight allows their wipe.
func (pl *planner) selectDataDisks(ctx context.Context, p PlanNode, observed *observation.Machine, request Request) PlanNode {
	m := new(*observed)
	if pl.env.readUsage(ctx, m); m.Usage == nil {
		return p.refuseData(viaMaintenance(p.node, request, fmt.Errorf("its data disks cannot be read, so the plan cannot name them: %w", m.UsageErr)))
	}
	if config, has, err := pl.env.configOf(p.node); has && err == nil && m.System == observation.Maintenance {
		disk, _ := config.SelectDisk(m.Probe.Disks) // whoever sends the config reports the error
		m.InstallDisk = disk.DevPath
	}
	action, consent := preflight.Reinstall, pl.consentOf(p, request)
	if m.System == observation.Maintenance {
		action = preflight.WipeData
	}
	consent.Data = preflight.AllDataDisks(m, action, request.WipeDataDisks)
	if len(consent.Data.Disks)+len(consent.Data.Skipped) == 0 {
		p.Reason += "; it has no data disks"
		return p
	}

	sufficient := request
	sufficient.WipeDataDisks = consent.Data.FindSufficientMethod(m)
	consent.Command = commandWithVolumes(p.node, sufficient, true)

	if _, refusals := preflight.Check(m, action, consent); refusals != nil {
		f := failureOf(refusals[0])
		if refusals[0].Code == preflight.CodeCephLabels {
			f.Hint = "overwrite its data disks: " + consent.Command(preflight.NameData(m, action, consent))
		}
		return p.refuseData(f)
	}
	for _, text := range preflight.DescribeData(m, action, consent) {
		if !slices.Contains(p.Destroys, text) {
			p.Destroys = append(p.Destroys, text)
		}
	}
	p.Warnings = append(p.Warnings, consent.Data.Warnings(m)...)
	return pl.withDataWipe(p, consent.Data, request)
}

// withDataWipe returns a node whose plan names the disks, or holds it if the run could not wipe them (I12, I16).
func (pl *planner) withDataWipe(p PlanNode, w preflight.DataWipe, request Request) PlanNode {
	for _, skipped := range w.Skipped {
		p.Warnings = append(p.Warnings, skipped.String())
	}
	unsupported := !talos.WipesInMaintenance(p.TalosVersion)
	skipsMaintenance := cmp.Or(p.state, lifecycle.State(p.record.State)) != lifecycle.Maintenance && pl.env.fetchesConfig(p.node, p.Until)
	switch {
	case len(w.Disks) == 0 && (unsupported || skipsMaintenance):
		return p
	case unsupported:
		f := held(api.CauseVolumes, "Talos %s cannot wipe data disks in maintenance mode", p.TalosVersion)
		f.Hint = "omit --wipe-data-disks, and use `provision wipe` once it is installed; or raise its talosVersion"
		return p.refuseData(f)
	case skipsMaintenance:
		return p.refuseData(viaMaintenance(p.node, request, errors.New("with talos.delivery: url it does not stop in maintenance mode, where data disks are wiped")))
	case p.Action == api.ActionDone:
		p.Action = api.ActionConfigure
	}
	p.DataWipe = &store.DataWipe{Method: string(w.Method), Disks: append([]store.DataDisk{}, w.Disks...), Skipped: w.Skipped}
	p.Reason += "; " + diskwipe.Scope(w) + " wiped with the method " + p.DataWipe.Method
	for _, d := range w.Disks {
		p.Destroys = append(p.Destroys, "all of the data disk "+d.String())
	}
	if caveat := diskwipe.Caveat(w); caveat != "" {
		p.Warnings = append(p.Warnings, caveat)
	}
	if w.Method == talos.WipeZeroes && len(w.Disks) > 0 {
		away := "it stays in maintenance mode"
		if p.role == observation.ControlPlane {
			away += ", and out of etcd,"
		}
		p.Warnings = append(p.Warnings, away+" while it wipes "+diskwipe.Describe(w), diskwipe.SystemDiskCaveat)
	}
	return p
}

// refuseData holds a node because of its data disks. Nothing else is destroyed then.
func (p PlanNode) refuseData(f *Failure) PlanNode {
	p.Destroys, p.Warnings, p.MayBeInUse, p.unknown = nil, nil, false, false
	return p.refuse(f)
}

// viaMaintenance holds a node whose data disks can be wiped once it is in maintenance.
func viaMaintenance(n inventory.Node, request Request, reason error) *Failure {
	request.Until, request.WipeDataDisks = api.UntilMaintenance, ""
	return &Failure{Cause: api.CauseVolumes, Err: reason, Hold: true, Hint: fmt.Sprintf("first run `%s`; then repeat this command, or use `provision wipe`", reinstallCommand(n, request))}
}

// reinstallCommand returns the command that reinstalls one node with the goal, the wipes and the risks of a request.
func reinstallCommand(n inventory.Node, r Request) string {
	command := advice.Install.Of(n.Cluster, n.Name).With("--reinstall", n.Name).WithValue("--until", string(r.Until))
	command = command.WithValue("--wipe-volumes", strings.Join(slices.Sorted(slices.Values(r.WipeVolumes)), ","))
	if r.WipeDataDisks != "" {
		command = command.With("--wipe-data-disks=" + string(r.WipeDataDisks))
	}
	for _, risk := range r.accepted() {
		command = command.With("--" + string(risk))
	}
	if r.AcceptDegradedStorage {
		command = command.With("--accept-degraded-storage")
	}
	return command.String()
}
