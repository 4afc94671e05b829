package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/provisioner/web"
)

// guests answers the requests that reach the daemon of a command over its socket. Other people may
// watch, hold nodes, and stop the command's work. They cannot begin anything, because the daemon ends
// with the command.
type guests struct {
	*Daemon
	cluster string
	started time.Time
}

// UnnamedRun is the ID of a command's run until it has its own.
const UnnamedRun = "running"

// Guests returns what other commands reach at the socket while this command works on a cluster.
func (o *Own) Guests(cluster string) web.Controller { return guests{o.Daemon, cluster, time.Now()} }

// busy returns the error for a request to begin something.
func (g guests) busy() error {
	return &web.Error{
		Code: web.CodeBusy, Message: "the state is in use by another provision on this host: a command is working on " + g.cluster,
		Hint: "wait for it to finish, or stop it with Ctrl-C", Busy: []web.Busy{{Run: "begun by a command", Cluster: g.cluster}},
	}
}

// Plan implements web.Controller.
func (g guests) Plan(context.Context, web.RunRequest) (web.PlanAnswer, error) {
	return web.PlanAnswer{}, g.busy()
}

// Start implements web.Controller.
func (g guests) Start(context.Context, web.RunRequest) (web.RunInfo, error) {
	return web.RunInfo{}, g.busy()
}

// Runs implements web.Controller. The command's work counts as a run even while it plans or upgrades.
func (g guests) Runs(ctx context.Context) ([]web.RunInfo, error) {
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
	return append([]web.RunInfo{{ID: UnnamedRun, Cluster: g.cluster, Started: g.started, Attended: true}}, runs...), nil
}

// PlanUpgrade implements web.Controller.
func (g guests) PlanUpgrade(context.Context, web.UpgradeRequest) (web.UpgradePlanAnswer, error) {
	return web.UpgradePlanAnswer{}, g.busy()
}

// StartUpgrade implements web.Controller.
func (g guests) StartUpgrade(context.Context, web.UpgradeRequest) (web.UpgradeInfo, error) {
	return web.UpgradeInfo{}, g.busy()
}

// PlanRemoval implements web.Controller.
func (g guests) PlanRemoval(context.Context, web.RemovalRequest) (web.RemovalPlanAnswer, error) {
	return web.RemovalPlanAnswer{}, g.busy()
}

// StartRemoval implements web.Controller.
func (g guests) StartRemoval(context.Context, web.RemovalRequest) (web.RemovalInfo, error) {
	return web.RemovalInfo{}, g.busy()
}

// PlanWipe implements web.Controller.
func (g guests) PlanWipe(context.Context, web.WipeRequest) (web.WipePlan, error) {
	return web.WipePlan{}, g.busy()
}

// StartWipe implements web.Controller.
func (g guests) StartWipe(context.Context, web.WipeRequest) (web.WipeInfo, error) {
	return web.WipeInfo{}, g.busy()
}

// PlanRestore implements web.Controller.
func (g guests) PlanRestore(context.Context, web.RestoreRequest) (web.RestorePlan, error) {
	return web.RestorePlan{}, g.busy()
}

// StartRestore implements web.Controller.
func (g guests) StartRestore(context.Context, web.RestoreRequest) (web.RestoreInfo, error) {
	return web.RestoreInfo{}, g.busy()
}

// AbandonRestore implements web.Controller.
func (g guests) AbandonRestore(context.Context, string) (web.RestoreInfo, error) {
	return web.RestoreInfo{}, g.busy()
}

// AbandonUpgrade implements web.Controller.
func (g guests) AbandonUpgrade(context.Context, string) (web.UpgradeInfo, error) {
	return web.UpgradeInfo{}, g.busy()
}

// AbandonJob is refused like the other ways to give a job up.
func (g guests) AbandonJob(context.Context, string, string) (web.AbandonedJob, error) {
	return web.AbandonedJob{}, g.busy()
}

// AbandonKind implements web.Controller.
func (g guests) AbandonKind(context.Context, string, string) (web.UpgradeInfo, error) {
	return web.UpgradeInfo{}, g.busy()
}

// Reload implements web.Controller.
func (g guests) Reload(context.Context) error {
	return web.Unavailable(errors.New("a command does not watch the inventory"), "")
}
