package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
)

// rotationPlan is what `cluster rotate` will do. Its JSON is stable, and has no secret.
type rotationPlan struct {
	Cluster string `json:"cluster"`
	// Bundle is the file that stores each stage.
	Bundle string `json:"bundle"`
	// Passes are those that are left. Reverts is true if they lead back to the old secrets.
	Passes  []rotation.Pass `json:"passes"`
	Reverts bool            `json:"reverts,omitempty"`
	Secrets []plannedSecret `json:"secrets"`
	Leaks   []plannedLeak   `json:"leaks"`
	Nodes   []string        `json:"nodes"`
	// RestartsPods is true if older pods are restarted. StalePods are those that may hold the old secrets now.
	RestartsPods bool               `json:"restartsPods,omitempty"`
	StalePods    []string           `json:"stalePods,omitempty"`
	Refusals     []string           `json:"refusals"`
	Warnings     []string           `json:"warnings,omitempty"`
	Storage      bundlefile.Storage `json:"storage,omitzero"`
	// TalosconfigPods mount a talosconfig that Talos replaces. MetricsPods read the kubelets, whose certificates change.
	TalosconfigPods []string `json:"talosconfigPods,omitempty"`
	MetricsPods     []string `json:"metricsPods,omitempty"`
}

type plannedSecret struct {
	Name    string `json:"name"`
	Rotates bool   `json:"rotates"`
	// Restarts is what its passes restart, and Reason why it stays.
	Restarts string `json:"restarts,omitempty"`
	Reason   string `json:"reason,omitempty"`
}

// plannedLeak says what a leaked file is still good for after the rotation.
type plannedLeak struct {
	File       string   `json:"file"`
	Contains   []string `json:"contains"`
	StaysValid []string `json:"staysValid"`
	Note       string   `json:"note,omitempty"`
}

func (p *rotationPlan) names() (names []string) {
	for _, s := range p.Secrets {
		if s.Rotates {
			names = append(names, s.Name)
		}
	}
	return names
}

// mayKeep reports whether the operator has continued a paused rotation with all of some pods in its plan.
func (j *rotationJob) mayKeep(pods []string) bool {
	return !slices.ContainsFunc(pods, func(pod string) bool { return !j.paused || !slices.Contains(j.planned.StalePods, pod) })
}

func (j *rotationJob) plan(ctx context.Context) error {
	request := j.flags.UpgradeRequest
	rollout, err := j.planStage(ctx, &request)
	if err != nil {
		return err
	}
	j.planned = rotationPlan{Cluster: j.flags.Cluster, Bundle: j.file.Path, Refusals: []string{}}
	for _, n := range rollout.Nodes {
		j.planned.Nodes = append(j.planned.Nodes, n.Node)
	}
	if rollout.Rotation != nil {
		j.planned.StalePods, j.paused = rollout.Rotation.StalePods, j.file.Bundle.Rotation.KeepPods
	}
	reasons, err := j.findLimits(rollout)
	if err == nil {
		j.first, err = j.firstStage(reasons)
	}
	if err != nil {
		return err
	}
	if j.flags.keepPods {
		j.first = j.first.KeepingPods()
	}
	j.describe(cmp.Or(j.first.Rotation, j.file.Bundle.Rotation), reasons)
	j.findAffectedPods(ctx)
	if j.planned.Storage, err = planStorage(ctx, j.s, j.file, j.first, j.planned.names()); err != nil {
		j.planned.refuse("%v", err)
	}
	if j.file.Bundle.Rotation != nil && len(j.planned.Storage.Removed) > 0 {
		j.planned.warn("the removed recipients could already read the new secrets of this rotation: finish it, and rotate again")
	}
	if j.file.Bundle.Rotation == nil {
		return j.checkBeginning(ctx, rollout)
	}
	return nil
}

// findLimits says, for each secret that this cluster cannot rotate, why not.
func (j *rotationJob) findLimits(pass rollout.Plan) (map[string]string, error) {
	reasons, source := map[string]string{}, machineconfig.Source{Inventory: j.s.Config.Inventory}
	if slices.ContainsFunc(pass.Nodes, func(n rollout.PlanNode) bool { return n.Container }) {
		reasons[rotation.TrustdToken] = "it needs a reboot, which a container cannot do"
	}
	if j.file.Bundle.Value(rotation.EncryptionKey).Key == "" {
		reasons[rotation.EncryptionKey] = "the bundle has no secretbox key"
	}
	for _, n := range slices.DeleteFunc(slices.Clone(j.s.Selected), func(n inventory.Node) bool { return !n.GeneratesConfig() }) {
		config, _, err := source.Read(n)
		if err != nil {
			return nil, session.UsageError("%v", err)
		}
		overridden, err := compare.OverriddenSecrets(config)
		if err != nil {
			return nil, session.UsageError("read the config of %s: %v", n.ID(), err)
		}
		for _, name := range overridden {
			reasons[name] = cmp.Or(reasons[name], "a patch of "+n.Name+" replaces the bundle's: move its value into the bundle")
		}
		for _, s := range rotation.Secrets {
			if s.Document != "" && config.ControlPlane() && !slices.Contains(config.Kinds(), s.Document) {
				reasons[s.Name] = "it needs the document " + s.Document + " of Talos 1.14: see `provision config migrate --help`"
			}
		}
	}
	return reasons, nil
}

// firstStage returns the bundle that the flags ask for.
func (j *rotationJob) firstStage(reasons map[string]string) (first *rotation.Bundle, err error) {
	b, f, names := j.file.Bundle, j.flags, j.flags.secrets
	if f.dropRetiredKeys {
		names = []string{rotation.RetiredKeys}
	}
	switch state := b.Rotation; {
	case f.revert:
		if first, err = b.Revert(); err != nil {
			return nil, session.ExitWith(session.ExitRefused, fmt.Sprintf("the rotation of %s cannot be taken back: %v", f.Cluster, err))
		}
		return first, nil
	case state != nil && len(names) > 0 && !sameSet(names, state.Secrets):
		return nil, session.ExitWith(session.ExitRefused, fmt.Sprintf("the unfinished rotation of %s is of %s: finish it with %s",
			f.Cluster, strings.Join(state.Secrets, ", "), api.RotationCommand(f.UpgradeRequest).Inline()))
	case state != nil:
		return b, nil
	case f.dropRetiredKeys && len(b.Accepted(rotation.EncryptionKey, true)) == 0:
		return nil, session.UsageError("%s has no retired encryption key", session.RootForReports(j.file.Path))
	case len(names) == 0:
		names = slices.DeleteFunc(rotation.Rotatable(), func(name string) bool { return reasons[name] != "" })
	}
	for _, name := range names {
		if reasons[name] != "" {
			return nil, session.ExitWith(session.ExitRefused, fmt.Sprintf("%s of %s cannot be rotated: %s", name, f.Cluster, reasons[name]))
		}
	}
	if first, err = b.Begin(names, time.Now()); err != nil {
		return nil, session.UsageError("rotate the secrets of %s: %v", f.Cluster, err)
	}
	return first, nil
}

func sameSet(a, b []string) bool {
	return slices.Equal(slices.Compact(slices.Sorted(slices.Values(a))), slices.Compact(slices.Sorted(slices.Values(b))))
}

func (j *rotationJob) describe(state *rotation.State, reasons map[string]string) {
	p := &j.planned
	p.Passes, p.Reverts = rotation.Passes[slices.Index(rotation.Passes, state.Pass):], state.Reverted || j.flags.revert
	if state.Has(rotation.RetiredKeys) {
		p.Secrets = []plannedSecret{{Name: rotation.RetiredKeys, Rotates: true, Restarts: "control plane pods"}}
		return
	}
	for _, s := range rotation.Secrets {
		row := plannedSecret{Name: s.Name, Reason: cmp.Or(s.Refusal, reasons[s.Name], "not selected")}
		if state.Has(s.Name) {
			row = plannedSecret{Name: s.Name, Rotates: true, Restarts: s.Restarts}
			p.RestartsPods = p.RestartsPods || s.InPods && !state.KeepPods && (state.Switches() || state.Pass == rotation.Accept)
		}
		p.Secrets = append(p.Secrets, row)
	}
	p.describeLeaks()
}

func (p *rotationPlan) refuse(format string, args ...any) {
	p.Refusals = append(p.Refusals, fmt.Sprintf(format, args...))
}

func (p *rotationPlan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

func (p *rotationPlan) describeLeaks() {
	var replaced []string
	if !p.Reverts {
		replaced = p.names()
	}
	for _, leak := range rotation.Leaks {
		p.Leaks = append(p.Leaks, plannedLeak{File: leak.File, Contains: leak.Secrets, StaysValid: leak.ValidAfter(replaced), Note: leak.Note})
	}
	kept := slices.DeleteFunc(rotation.Rotatable(), func(name string) bool { return slices.Contains(replaced, name) })
	if len(kept) > 0 && !p.Reverts {
		p.warn("this does not lock out the holder of a leaked admin credential, because it keeps %s: after a leak, rotate those too; the plan gives the reason for each", strings.Join(kept, ", "))
	}
}

// checkBeginning finds what would stop the first pass, before any secret is stored (I12).
func (j *rotationJob) checkBeginning(ctx context.Context, plan rollout.Plan) error {
	for _, f := range plan.All() {
		if f.Blocks != finding.ScopeNote || f.Code == finding.CodeNodeForeign {
			j.planned.refuse("%s", fitHintToRotation(f))
		}
		if f.Code == finding.CodeNotCompared {
			j.planned.refuse("%s: %s. It may contain a secret, so rotate with `talosctl rotate-ca`, or update provision", f.Node, f.Text)
		}
	}
	controlPlanes := 0
	for _, n := range plan.Nodes {
		if n.Role == rollout.ControlPlane {
			controlPlanes++
		}
		if n.Action == rollout.ActionExclude {
			j.planned.refuse("the inventory excludes %s from rollouts, and every member must get each pass: remove it from upgrade.exclude", n.Node)
		}
	}
	if differing := plan.Differing(); len(differing) > 0 || plan.Continues != "" {
		j.planned.refuse("the configs of the inventory are not all applied: first run %s", advice.ConfigApply.Of(j.flags.Cluster).Inline())
	}
	if reboots := j.first.Rotation.Has(rotation.TrustdToken); reboots && controlPlanes == 1 && !j.flags.SingleNode && !j.s.Tree.Policy(j.flags.Cluster).SingleNode {
		j.planned.refuse("a new trustd token needs a reboot of the only control plane, during which the API is down: accept that with --single-node")
	} else if reboots && controlPlanes == 2 {
		j.planned.refuse("a new trustd token needs a reboot of each of two control planes, which loses the quorum: add a third; " +
			"only if the token cannot have leaked, leave it out with --secrets")
	}
	if j.flags.dropRetiredKeys {
		j.checkOlderSnapshots(ctx)
	}
	return ctx.Err()
}

// checkOlderSnapshots counts snapshots that cannot be listed as needing a retired key (I14).
func (j *rotationJob) checkOlderSnapshots(ctx context.Context) {
	older, err := j.olderSnapshots(ctx)
	areImplicit := !slices.ContainsFunc(older, func(s api.Snapshot) bool { return !s.Implicit })
	take := advice.BackupTake.Of(j.flags.Cluster).Inline()

	locations := make([]string, 0, len(older))
	for _, s := range older {
		locations = append(locations, s.Location)
	}
	listed := strings.Join(locations, ", ")

	switch {
	case err != nil:
		j.planned.refuse("older etcd snapshots may need a retired key, and they cannot be listed: %v", err)
	case len(older) == 0:
	case !areImplicit:
		j.planned.refuse("these etcd snapshots may need a retired key: %s; wait until the retention has removed them, or delete them", listed)
	case j.flags.NoSnapshot:
		j.planned.warn("these etcd snapshots may not be restorable afterwards: %s; %s takes a new one", listed, take)
	default:
		j.planned.refuse("these etcd snapshots may need a retired key: %s; if you need none of them, take a new one with %s, and run `%s`",
			listed, take, j.s.Flags.Propose("cluster rotate", "--drop-retired-keys", "--no-snapshot"))
	}
	j.planned.warn("Secrets in older snapshots that you keep elsewhere, and in the remains-* files of a restore, become unreadable")
}

// olderSnapshots returns the stored snapshots from before the latest rotation of the encryption key ended.
func (j *rotationJob) olderSnapshots(ctx context.Context) (older []api.Snapshot, err error) {
	var retired time.Time
	for _, r := range j.file.Bundle.Retired {
		if r.EncryptionKey != "" {
			retired = r.Time
		}
	}
	all, err := j.d.Snapshots(ctx, j.flags.Cluster)
	for _, s := range all {
		if !s.Taken.After(retired) {
			older = append(older, s)
		}
	}
	return older, err
}

func (j *rotationJob) review() error {
	var err error
	if j.s.AsJSON && j.s.Flags.DryRun {
		err = j.s.PrintJSON(j.planned)
	} else if !j.s.AsJSON {
		err = j.tellPlan()
	}
	for _, warning := range j.planned.Warnings {
		session.Say(j.s.ErrOut, "warning: %s\n", warning)
	}
	if refusals := j.planned.Refusals; err == nil && len(refusals) > 0 {
		return session.ExitWith(session.ExitRefused, "refused, and nothing was touched:\n"+strings.Join(refusals, "\n"))
	}
	return err
}

func (j *rotationJob) tellPlan() error {
	p, out := j.planned, j.s.Out
	verb := map[bool]string{false: "rotate", true: "revert"}[p.Reverts]
	if err := session.TableOf(out, []string{"SECRET", "ACTION", "RESTARTS", "REASON"}, p.Secrets, func(s plannedSecret) []string {
		return []string{s.Name, map[bool]string{true: verb, false: "keep"}[s.Rotates], session.OrDash(s.Restarts), session.OrDash(s.Reason)}
	}); err != nil {
		return err
	}
	if len(p.Leaks) > 0 {
		session.Say(out, "\n")
	}
	for _, leak := range p.Leaks {
		contains := strings.Join(leak.Contains, ", ")
		if len(leak.Contains) == len(rotation.Secrets) {
			contains = "all secrets"
		}
		session.Say(out, "A leaked %s gives access through %s%s. Still valid after this rotation: %s.\n", leak.File, contains,
			strings.TrimSuffix("; "+leak.Note, "; "), cmp.Or(strings.Join(leak.StaysValid, ", "), "nothing"))
	}
	if p.RestartsPods {
		session.Say(out, "\nWhen the control planes have switched, pods that mount a service account token or kube-root-ca.crt are evicted, under their disruption budgets. "+
			"They lose their emptyDir data. Bare pods and the pods of Jobs are only listed.\n")
	}
	if slices.Contains(p.names(), rotation.TrustdToken) && (p.Passes[0] == rotation.Accept || p.Reverts) {
		session.Say(out, "\nThe control planes get the trustd token first. A worker loses its Talos API if it reboots before its own turn, or if that turn takes more than 12 hours to come.\n")
	}
	if len(p.StalePods) > 0 {
		session.Say(out, "\nThese pods started before the switch, and may still hold the old secrets: %s\n", strings.Join(p.StalePods, ", "))
	}
	p.printAffectedPods(out)
	session.Say(out, "\n")
	printStorage(out, p.Bundle, p.Storage)
	passes := make([]string, 0, len(p.Passes))
	for _, pass := range p.Passes {
		passes = append(passes, string(pass))
	}
	_, err := fmt.Fprintf(out, "\n%s: passes on %s: %s; each is first stored in %s\n", p.Cluster, session.FoldNames(p.Nodes), strings.Join(passes, ", "), session.RootForReports(p.Bundle))
	return err
}

func (j *rotationJob) confirm(ctx context.Context) error {
	if j.s.Flags.Yes {
		return nil
	}
	if !j.s.Terminal {
		return session.ExitWith(session.ExitRefused, "the secrets of "+j.flags.Cluster+" would be rotated, but there is no terminal to confirm: pass --yes")
	}
	session.Say(j.s.ErrOut, "\nCredentials of the dropped secrets stop working with the last pass. Continue? Type yes: ")
	return j.s.AskYes(ctx)
}
