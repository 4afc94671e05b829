package components

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// Verify waits until the component runs in its new version. On the first node of a role, it must stay so for a few polls,
// because a container that crashes again and again is ready for short moments.
func (c change) Verify(ctx context.Context, w *rollout.Work) error {
	n, looks, verdict := node{c.r, w.Record()}, 0, rollout.VerdictComponent
	if c.r.o.Software == rollout.SoftwareConfig {
		verdict = rollout.VerdictManifests
	}
	tell := n.newWaitReporter(w)
	err := n.retry(ctx, verdict, func(ctx context.Context) error {
		if err := n.checkComponent(ctx); err != nil {
			looks = 0
			return cmp.Or(tell(ctx, err), err)
		}
		if looks++; looks <= (n.r.o.Timeouts.Stable-1)*looksPerPoll && !n.mayEndEarly(ctx) {
			return errors.New("it has just started")
		}
		c.r.proven.Store(n.taskKind(), true)
		return nil
	})
	if err != nil || n.component() != bootstrapManifests || c.r.o.Applied == nil {
		return err
	}
	return n.retry(ctx, verdict, func(ctx context.Context) error {
		objects, missing, err := c.r.manifests(ctx, n.record.Host)
		if err != nil || missing != nil { // what is missing stays pending
			return err
		}
		if c.r.o.RolledOut != nil {
			if err := c.r.o.RolledOut(ctx, objects); err != nil {
				return err
			}
		}
		return c.r.o.Applied()
	})
}

// taskKind is the same for the tasks that make one change to nodes of one role.
type taskKind struct {
	role, component string
	target          release.Version
}

func (n node) taskKind() taskKind {
	return taskKind{n.record.Role, n.record.Component, n.record.Target}
}

// mayEndEarly is true if another node has proven the change, and a probe will tell whether this one works. Before the contract
// v1.14, an API server is Ready before it serves, and the next one must not restart until then.
func (n node) mayEndEarly(ctx context.Context) bool {
	if _, proven := n.r.proven.Load(n.taskKind()); !proven || n.component() == bootstrapManifests {
		return false
	}
	if n.component() != talos.APIServer && !slices.Contains(n.record.Probes, workloads.ProbeName) {
		return false
	}
	if n.record.Role == rollout.Worker {
		return true
	}
	pods, err := n.r.o.API.StaticPods(ctx, n.record.KubernetesName)
	return err == nil && pods[string(talos.APIServer)].HasReadinessProbe
}

// newWaitReporter returns a function that says what a component is waited for, once that takes longer than a restart.
func (n node) newWaitReporter(w *rollout.Work) func(context.Context, error) error {
	timeout := n.r.o.Timeouts.Verify
	deadline, toldAt, told := time.Now().Add(timeout), time.Now(), ""
	return func(ctx context.Context, problem error) error {
		if problem.Error() == told || time.Since(toldAt) < timeout/10 {
			return nil
		}
		told, toldAt = problem.Error(), time.Now()
		return w.Step(ctx, "waiting: "+told+guard.Until(deadline))
	}
}

// checkComponent returns an error if a component of the current turn does not run as it should.
func (n node) checkComponent(ctx context.Context) error {
	if n.component() == bootstrapManifests {
		return n.checkManifests(ctx)
	}
	if n.record.Role == rollout.ControlPlane {
		if err := n.checkMirrorPods(ctx); err != nil {
			return err
		}
	}
	if slices.Contains(n.parts(), talos.Kubelet) {
		return n.checkKubelet(ctx)
	}
	return nil
}

// checkMirrorPods wants the static pods of the task in the new version, and ready. The API server must be ready in
// every task, because it restarts with the others. The pods of the proxy only change with the bootstrap manifests.
func (n node) checkMirrorPods(ctx context.Context) error {
	specs, err := n.r.o.Nodes.Components(ctx, n.record.Host)
	if err != nil {
		return err
	}
	pods, err := n.r.o.API.StaticPods(ctx, n.record.KubernetesName)
	if err != nil {
		return err
	}
	for _, part := range []talos.Component{talos.APIServer, talos.ControllerManager, talos.Scheduler} {
		_, enabled := specs[part]
		ofTask := enabled && slices.Contains(n.parts(), part)
		switch pod, there := pods[string(part)]; {
		case part != talos.APIServer && !ofTask:
		case !there:
			return fmt.Errorf("%s has no static pod", part)
		case ofTask && !atLeast(talos.ImageVersion(pod.Image), n.record.Target):
			return fmt.Errorf("its static pod still runs %s", pod.Image)
		case !pod.Ready:
			return fmt.Errorf("its static pod runs %s, but is not ready", pod.Image)
		}
	}
	return nil
}

// checkManifests looks at the pods that the bootstrap manifests create, such as those of the proxy.
func (n node) checkManifests(ctx context.Context) error {
	objects, _, err := n.r.manifests(ctx, n.record.Host)
	if err != nil {
		return err
	}
	return n.r.o.API.RolledOut(ctx, objects)
}

// checkKubelet asks Talos and the Node object. A node without a Node object is only asked over Talos.
func (n node) checkKubelet(ctx context.Context) error {
	seen := n.r.o.Talos.Inspect(ctx, n.record.Host)
	if !seen.Reached {
		return cmp.Or(seen.Err, errors.New("its Talos API does not respond"))
	}
	if !seen.Ready {
		return errors.New(verdict.DescribeStage(seen))
	}
	if n.record.KubernetesName == "" {
		return nil
	}
	nodes, err := n.r.o.Kubernetes.Nodes(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(nodes, func(k workloads.KubernetesNode) bool { return k.Name == n.record.KubernetesName })
	switch {
	case i < 0:
		return fmt.Errorf("there is no Node object %s", n.record.KubernetesName)
	case !atLeast(nodes[i].Kubelet, n.record.Target):
		return fmt.Errorf("its Node object %s still reports %s", nodes[i].Name, nodes[i].Kubelet)
	case !nodes[i].Ready:
		return fmt.Errorf("its Node object %s is not Ready", nodes[i].Name)
	}
	return nil
}

// atLeast lets a component pass that is ahead of an intermediate version, and so was left as it is.
func atLeast(version string, target release.Version) bool {
	v, err := release.ParseVersion(versions.Of(version))
	return err == nil && v.Compare(target) >= 0
}
