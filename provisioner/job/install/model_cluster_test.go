package install_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// The invariants I1 to I17, without I9, are true in random histories. Machines and BMCs have faults,
// people hold nodes, and the inventory changes names, clusters and addresses. Several clusters have work
// at the same time, and the controller is killed at any write and at any moment. Half of the histories
// begin with clusters that another tool has installed, and mix runs, reinstallations, upgrades and
// removals. What happened in the emulated world decides, by machines and not by names.
func TestModelI1ToI16HoldInRandomHistories(t *testing.T) {
	t.Parallel()
	absent := filepath.Join(t.TempDir(), "absent")
	install.PlayModel(t, func(ctx context.Context, job install.ClusterJob) error {
		if job.Remove != "" {
			return removeNode(ctx, optionsOf(job, absent), job)
		}
		return upgradeCluster(ctx, optionsOf(job, absent), job)
	}, func(settings install.GuardSettings) guard.ReinstallSource {
		return remove.ReinstallGuards(func(name string) cluster.Options {
			job, windows, maxUnavailable := settings(name)
			o := optionsOf(job, absent)
			o.Config.Windows, o.Config.MaxUnavailable = windows, strconv.Itoa(maxUnavailable)
			return o
		})
	})
}

// offline is a host without a way to the Image Factory.
type offline struct{}

func (offline) RoundTrip(*http.Request) (*http.Response, error) { return nil, errors.New("no route") }

// optionsOf returns the options of a job. Its inventory cannot be read again, so the first one stays.
func optionsOf(job install.ClusterJob, absent string) cluster.Options {
	config := cluster.DefaultConfig()
	config.GateTimeout, config.RebootTimeout, config.VerifyTimeout = time.Minute, 2*time.Minute, time.Minute
	access := &talos.Access{NotAfter: time.Now().AddDate(1, 0, 0)}
	return cluster.Options{
		Config: config, MinRebootInterval: job.MinRebootInterval, Factory: "http://factory.invalid", FactoryClient: &http.Client{Transport: offline{}},
		Releases: absent, Inventory: absent, Tree: &inventory.Tree{Nodes: job.Nodes}, State: job.State, Holder: "model", Controller: job.Controller,
		Access:    func(inventory.Node) (*talos.Access, error) { return access, nil },
		Pull:      func(context.Context, []inventory.Node) error { return nil },
		Simulated: &job.Clients, Publish: func(store.Event) {}, Log: slog.New(slog.DiscardHandler),
	}
}

func removeNode(ctx context.Context, o cluster.Options, job install.ClusterJob) error {
	request := api.RemovalRequest{Cluster: job.Cluster, Node: job.Remove, Dead: job.Dead, AcceptDataLoss: job.AcceptDataLoss, WipeVolumes: job.WipeVolumes}
	removal, err := remove.NewRemoval(ctx, o, request, "a person")
	if err != nil {
		return err
	}
	if _, err := removal.Plan(ctx); err != nil {
		return err
	}
	job.Planned()
	return removal.Run(ctx)
}

func upgradeCluster(ctx context.Context, o cluster.Options, job install.ClusterJob) error {
	unfinished, err := job.State.Unfinished()
	if err != nil {
		return err
	}
	o.Request = api.UpgradeRequest{Cluster: job.Cluster, NoDrain: true, NoHealth: true, BMCRescue: job.Rescue, KubernetesVersion: "v1.34.1"}
	for _, work := range unfinished {
		o.Request.Continue = o.Request.Continue || work.Kind == "upgrade" && work.Cluster == job.Cluster
	}
	if job.NetBoot {
		o.Request.Method = cluster.MethodPXE
	}
	u, err := cluster.New(ctx, o)
	if err != nil {
		return err
	}
	if o.Request.Continue && job.Abandon {
		_, err = u.Abandon(ctx)
		return err
	}
	plan, err := u.Plan(ctx)
	if err != nil {
		return err
	}
	job.Planned()
	_, err = u.Run(ctx, plan)
	return err
}
