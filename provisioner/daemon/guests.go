package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

// guests answers the requests that reach the daemon of a command over its socket. Other people may
// watch, hold nodes, and stop the command's work. They cannot begin anything, because the daemon ends
// with the command.
type guests struct {
	*Daemon
	cluster string
	started time.Time
	welcome context.Context // ends with the command's work
}

// unnamedRun is the ID of a command's run until it has its own.
const unnamedRun = "running"

// Guests returns what other commands reach at the socket while this command works on a cluster, which is until ctx ends.
func (o *Own) Guests(ctx context.Context, cluster string) api.Controller {
	return guests{Daemon: o.Daemon, cluster: cluster, started: time.Now(), welcome: ctx}
}

// Diagnose implements api.Controller. The command does not wait for a guest's sweep before it exits.
func (g guests) Diagnose(ctx context.Context, cluster string) (api.Condition, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.welcome, cancel)()

	return g.Daemon.Diagnose(ctx, cluster)
}

// busy returns the error for a request to begin something.
func (g guests) busy() error {
	return &api.Error{
		Code: api.CodeBusy, Message: "the state is in use by another provision on this host: a command is working on " + g.cluster,
		Hint: "wait for it to finish, or stop it with Ctrl-C", Busy: []api.Busy{{Run: "begun by a command", Cluster: g.cluster}},
	}
}

// Plan implements api.Controller.
func (g guests) Plan(context.Context, api.RunRequest) (api.PlanAnswer, error) {
	return api.PlanAnswer{}, g.busy()
}

// Start implements api.Controller.
func (g guests) Start(context.Context, api.RunRequest) (api.RunInfo, error) {
	return api.RunInfo{}, g.busy()
}

// Runs implements api.Controller. The command's work counts as a run even while it plans or upgrades.
func (g guests) Runs(ctx context.Context) ([]api.RunInfo, error) {
	runs, err := g.Daemon.Runs(ctx)
	if err != nil {
		return nil, err
	}
	for i := range runs {
		if runs[i].Cluster == g.cluster && runs[i].Finished.IsZero() {
			runs[i].Attended = true
			return runs, nil
		}
	}
	return append([]api.RunInfo{{ID: unnamedRun, Cluster: g.cluster, Started: g.started, Attended: true}}, runs...), nil
}

// PlanUpgrade implements api.Controller.
func (g guests) PlanUpgrade(context.Context, api.UpgradeRequest) (api.UpgradePlanAnswer, error) {
	return api.UpgradePlanAnswer{}, g.busy()
}

// StartUpgrade implements api.Controller.
func (g guests) StartUpgrade(context.Context, api.UpgradeRequest) (api.UpgradeInfo, error) {
	return api.UpgradeInfo{}, g.busy()
}

// PlanRemoval implements api.Controller.
func (g guests) PlanRemoval(context.Context, api.RemovalRequest) (api.RemovalPlanAnswer, error) {
	return api.RemovalPlanAnswer{}, g.busy()
}

// StartRemoval implements api.Controller.
func (g guests) StartRemoval(context.Context, api.RemovalRequest) (api.RemovalInfo, error) {
	return api.RemovalInfo{}, g.busy()
}

// PlanWipe implements api.Controller.
func (g guests) PlanWipe(context.Context, api.WipeRequest) (api.WipePlan, error) {
	return api.WipePlan{}, g.busy()
}

// StartWipe implements api.Controller.
func (g guests) StartWipe(context.Context, api.WipeRequest) (api.WipeInfo, error) {
	return api.WipeInfo{}, g.busy()
}

// PlanRestore implements api.Controller.
func (g guests) PlanRestore(context.Context, api.RestoreRequest) (api.RestorePlan, error) {
	return api.RestorePlan{}, g.busy()
}

// StartRestore implements api.Controller.
func (g guests) StartRestore(context.Context, api.RestoreRequest) (api.RestoreInfo, error) {
	return api.RestoreInfo{}, g.busy()
}

// AbandonRestore implements api.Controller.
func (g guests) AbandonRestore(context.Context, string) (api.RestoreInfo, error) {
	return api.RestoreInfo{}, g.busy()
}

// AbandonUpgrade implements api.Controller.
func (g guests) AbandonUpgrade(context.Context, string) (api.UpgradeInfo, error) {
	return api.UpgradeInfo{}, g.busy()
}

// AbandonJob is refused like the other ways to give a job up.
func (g guests) AbandonJob(context.Context, string, string) (api.AbandonedJob, error) {
	return api.AbandonedJob{}, g.busy()
}

// AbandonKind implements api.Controller.
func (g guests) AbandonKind(context.Context, string, string) (api.UpgradeInfo, error) {
	return api.UpgradeInfo{}, g.busy()
}

// Reload implements api.Controller.
func (g guests) Reload(context.Context) error {
	return api.Unavailable(errors.New("a command does not watch the inventory"), "")
}
