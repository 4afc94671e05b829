package install

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/job/install/bootstrap"
	kube "github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file follows the table of effects for a correction, as a rollout does for a running node (I21).

// notePending stores the keys of a correction that will have no effect yet, before it is sent (I8).
func (db *diskBoot) notePending(found compare.Node, running talos.Running) error {
	n := db.node
	if !runsFromDisk(running) { // nothing has read the old values for good
		return nil
	}

	hasNoEtcd := n.env.knowsNoEtcd(n.Cluster)
	isUnread := func(k compare.Key) bool {
		needsKubelet := k.Effect == compare.EffectRegistration || k.Effect == compare.EffectPods

		return k.ChangesManifests() && hasNoEtcd || needsKubelet && !running.Kubernetes.Registered
	}

	ledger, err := pending.Open(n.env.opts.Store)
	if err != nil {
		return err
	}

	before := pending.Node{Running: running, Active: found.Active, Cluster: n.Cluster, Drift: found.Drift}

	return ledger.Add(before, slices.DeleteFunc(slices.Clone(found.Keys), isUnread), n.run.ID)
}

// manifestSync applies the corrected manifests of a control plane, because Talos only creates the objects that are missing
// (k8s/manifest_apply.go). A cluster that has worked is left to `config apply`, which has its guards (I17).
type manifestSync struct {
	node *node

	isDone bool
	tried  time.Time
	// obstacle is the error of the last attempt.
	obstacle string
}

// syncPolls is after how many polls a failed attempt is repeated.
const syncPolls = 5

// sync returns only errors of the state. Any other is told, and the attempt is repeated.
func (ms *manifestSync) sync(ctx context.Context, host string, running talos.Running) error {
	n := ms.node

	isDue := time.Since(ms.tried) >= syncPolls*n.env.opts.PollInterval
	if ms.isDone || !isDue || !n.config.ControlPlane() || !running.Kubernetes.Registered {
		return nil
	}

	ms.tried = time.Now()

	ledger, err := pending.Open(n.env.opts.Store)
	if err != nil {
		return storeError(err)
	}

	isOwed := ledger.Book().OwesManifests(pending.Node{Running: running, Active: n.config}, n.run.ID)
	if !isOwed || !(&planner{n.env}).hasNeverWorked(ctx, n.Cluster, n.run.observer.Known) {
		ms.isDone = !isOwed

		return nil
	}

	changes, err := ms.apply(ctx, host)
	if err != nil {
		return ms.tellObstacle(err)
	}

	ms.isDone = true
	ms.obstacle = ""

	if err := ledger.End(compare.EffectManifests, pending.Installation(running)); err != nil {
		return storeError(err)
	}

	return n.tell(appendClause("applied its corrected manifests", strings.Join(changes, ", ")))
}

// apply deletes nothing, because no plan has named an object (I16).
func (ms *manifestSync) apply(ctx context.Context, host string) (changes []string, err error) {
	n := ms.node

	if err := n.mayTouch(ctx); err != nil {
		return nil, err
	}

	objects, err := n.admin.Manifests(ctx, host)
	if err != nil {
		return nil, err
	}

	target := bootstrap.Target{Name: n.Cluster}
	if err := n.env.reachAPI(ctx, n.run.observer, &target); err != nil {
		return nil, err
	}

	tell := func(line string) { changes = append(changes, line) }
	err = target.API.SyncManifests(ctx, objects, kube.SyncOptions{NoPrune: true}, tell)

	return changes, err
}

func (ms *manifestSync) tellObstacle(err error) error {
	text := "its corrected manifests are not applied yet: " + err.Error()

	switch {
	case lifecycle.IsStoreError(err):
		return err
	case text == ms.obstacle:
		return nil
	}

	ms.obstacle = text

	return ms.node.tell(text)
}
