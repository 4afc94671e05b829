// Package rotate does what a pass of a rotation needs besides the configs of the nodes: it restarts pods, rewrites Secrets, and
// checks that the pass has had its effect (I21). The cluster's record says how far it has come.
package rotate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// Pass is the pass that a bundle is in. It implements rollout.Rotation.
type Pass struct {
	Bundle *rotation.Bundle
	// File is where Bundle is stored, or nil.
	File     *record.FileVersion
	Cluster  *live.Cluster
	Members  func(context.Context) ([]rollout.Member, error)
	Timeouts guard.Timeouts
}

func (p *Pass) state() *rotation.State { return p.Bundle.Rotation }

// progressIn returns what a record says about this pass. The flags and the time of the switch outlast their pass.
func (p *Pass) progressIn(c record.Cluster) record.Rotation {
	now := record.Rotation{Stage: p.state().Stage(), Pass: string(p.state().Pass)}
	if c.Rotation != nil {
		now.Flags = c.Rotation.Flags
	}

	switch {
	case c.Rotated == now.Stage:
		now.Done = true
	case c.Rotation == nil:
	case c.Rotation.Stage == now.Stage:
		return *c.Rotation
	case !p.state().Switches(), c.Rotation.Pass == now.Pass: // --keep-pods gives a pass another stage
		now.Switched = c.Rotation.Switched
	}
	return now
}

func (p *Pass) progress() (record.Rotation, error) {
	c, err := p.Cluster.Registry().Find(p.Cluster.Name)
	return p.progressIn(c), err
}

func (p *Pass) update(change func(*record.Rotation)) error {
	_, err := p.Cluster.Registry().Update(p.Cluster.Name, func(c *record.Cluster) {
		now := p.progressIn(*c)
		change(&now)
		c.Rotation = &now
		if now.Done && p.state().Pass == rotation.Drop {
			c.Rotation = nil
			c.Rotated = now.Stage
			c.RotatedBundle = p.File
		}
	})
	return err
}

// Begin records that a daemon's own rollout works on the pass. It keeps the flags, which the operator needs for the next pass.
func (p *Pass) Begin() error { return p.update(func(*record.Rotation) {}) }

// BeginWithFlags records that an operator's rollout works on the pass.
func (p *Pass) BeginWithFlags(flags []string) error {
	return p.update(func(now *record.Rotation) { now.Flags = flags })
}

// Forget removes from a cluster's record a rotation that its bundle no longer has.
func Forget(cluster *live.Cluster) error {
	c, err := cluster.Registry().Find(cluster.Name)
	if err == nil && c.Rotation != nil {
		_, err = cluster.Registry().Update(cluster.Name, func(c *record.Cluster) { c.Rotation = nil })
	}
	return err
}

// Status implements rollout.Rotation.
func (p *Pass) Status() (rollout.RotationPass, error) {
	now, err := p.progress()
	renews := p.state().Switches() && (p.inPods() || p.rewritesSecrets())
	return rollout.RotationPass{Stage: now.Stage, Pass: now.Pass, Workloads: renews && !now.Workloads && !now.Done, Done: now.Done}, err
}

// Unissued implements rollout.Rotation.
func (p *Pass) Unissued() bool { return !p.state().Issued }

func (p *Pass) inPods() bool {
	return slices.ContainsFunc(rotation.Secrets, func(s rotation.Secret) bool { return s.InPods && p.state().Has(s.Name) })
}

func (p *Pass) rewritesSecrets() bool {
	return p.state().Has(rotation.EncryptionKey) || p.state().Has(rotation.RetiredKeys)
}

// StalePods names the pods that started before the switch. There are none before it.
func (p *Pass) StalePods(ctx context.Context) ([]string, error) {
	now, err := p.progress()
	if err != nil || now.Switched.IsZero() {
		return nil, err
	}
	api, err := p.Cluster.Kubernetes(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := api.StalePods(ctx, now.Switched)
	return namesOf(pods), err
}

func namesOf(pods []kubernetes.StalePod) (names []string) {
	for _, pod := range pods {
		names = append(names, pod.Namespace+"/"+pod.Name)
	}
	return names
}

// retry repeats a call while API servers and controllers settle after their restarts, and says why after the first failure.
func (p *Pass) retry(ctx context.Context, tell func(string), call func() error) error {
	deadline, told := time.Now().Add(p.Timeouts.Verify), false
	return guard.Retry(ctx, deadline, p.Timeouts.Poll, func() error {
		err := call()
		if err != nil && !told && ctx.Err() == nil {
			told = true
			tell("waiting: " + err.Error() + guard.Until(deadline))
		}
		return err
	})
}

// tellWith returns progress for several goroutines. The next write of the state reports an error of it.
func tellWith(progress func(string) error) func(string) {
	var turn sync.Mutex
	return func(message string) {
		turn.Lock()
		defer turn.Unlock()
		_ = progress(message)
	}
}

// RenewWorkloads implements rollout.Rotation. Pods come first, since a webhook that cannot reach the API may refuse the other steps.
func (p *Pass) RenewWorkloads(ctx context.Context, progress func(string) error) error {
	var api *kubernetes.Cluster
	tell := tellWith(progress)
	if err := p.retry(ctx, tell, func() (err error) { api, err = p.Cluster.Kubernetes(ctx); return err }); err != nil {
		return err
	}
	for _, step := range []struct {
		needed bool
		what   string
		do     func(context.Context, *kubernetes.Cluster, func(string)) error
	}{
		{p.state().Has(rotation.KubernetesCA), "waiting until every namespace has the CA in kube-root-ca.crt", p.awaitPublishedCA},
		{p.state().Has(rotation.ServiceAccountKey), "renewing the service account tokens in Secrets", p.renewTokens},
		{p.inPods(), "looking for pods that hold the old secrets", p.restartPods},
		{p.rewritesSecrets(), "rewriting all Secrets with the current encryption key", p.rewriteSecrets},
	} {
		if !step.needed {
			continue
		}
		if err := progress(step.what); err != nil {
			return err
		}
		if err := step.do(ctx, api, tell); err != nil {
			return err
		}
	}
	return p.update(func(now *record.Rotation) { now.Workloads = true })
}

func (p *Pass) awaitPublishedCA(ctx context.Context, api *kubernetes.Cluster, tell func(string)) error {
	return p.retry(ctx, tell, func() error { return api.PublishesCA(ctx, []byte(p.Bundle.Value(rotation.KubernetesCA).Crt)) })
}

func (p *Pass) renewTokens(ctx context.Context, api *kubernetes.Cluster, tell func(string)) error {
	return p.retry(ctx, tell, func() error {
		names, err := api.RenewTokenSecrets(ctx)
		if err == nil && len(names) > 0 {
			tell("these Secrets have new tokens, so their copies outside of the cluster must be replaced: " + strings.Join(names, ", "))
		}
		return err
	})
}

func (p *Pass) restartPods(ctx context.Context, api *kubernetes.Cluster, tell func(string)) error {
	now, err := p.progress()
	if err == nil && now.Switched.IsZero() {
		if err = p.retry(ctx, tell, func() (err error) { now.Switched, err = api.ServerTime(ctx); return err }); err == nil {
			err = p.update(func(stored *record.Rotation) { stored.Switched = now.Switched })
		}
	}
	if err != nil || p.state().KeepPods {
		return err
	}
	left, err := api.RestartPods(ctx, now.Switched, kubernetes.RestartOptions{
		Timeout: p.Timeouts.Drain, Poll: p.Timeouts.Poll, Progress: tell, KubeletsUntrusted: p.state().Has(rotation.KubernetesCA),
	})
	if err == nil && len(left) > 0 {
		tell("these pods keep running, because no controller would recreate them: " + strings.Join(namesOf(left), ", "))
	}
	return err
}

func (p *Pass) rewriteSecrets(ctx context.Context, api *kubernetes.Cluster, tell func(string)) error {
	return p.retry(ctx, tell, func() error {
		count, err := api.RewriteSecrets(ctx, tell)
		if err == nil {
			tell(fmt.Sprintf("%d Secrets are stored with the current key", count))
		}
		return err
	})
}
