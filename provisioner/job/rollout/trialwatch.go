package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/talos"
)

// trial is how a node was before its trial, which is only blamed for what it changes. A process that has not begun the
// trial has none.
type trial struct {
	length time.Duration
	before talos.Effects
	seen   talos.Running
	// failures has the controllers that have failed since the node last had a problem.
	failures map[string]failureCount
	// objects are those of its manifests, if the config changes them.
	changesManifests, objectsKnown bool
	objects                        []string
	// broken is true if the node of a repair was not healthy. What heals it may only come with the reboot.
	broken bool
	// checks has the user's checks that passed, each with the time since when it fails.
	checks map[string]time.Time
	// excused counts the restarts of each pod while something that it needs was down.
	excused map[string]int
	// overlap is until when the predecessor of a static pod may still have its port.
	overlap time.Time
	// serving has the containers of the API server at the last look, if it was ready.
	serving string
	// mayEndEarly is true if evidence can replace the rest of the probation.
	mayEndEarly bool
	// lease is the renewal of the Node's Lease that was seen at the first look, or when the node last had a problem.
	lease time.Time
	// hasEvidence is true if the probation may end early, and the Lease has been renewed again.
	hasEvidence bool
	// silentLease is the renewal that was seen when its Talos API stopped responding.
	silentLease time.Time
}

const (
	// movingMember multiplies the trial of a control plane with a new address. Its etcd is out for up to three
	// minutes, until Talos has changed its peer address (controllers/etcd/advertised_peer.go).
	movingMember = 3
	// restartingAPI multiplies the trial of a config that restarts the API server. The scheduler and the controller
	// manager exit meanwhile, and come back after the kubelet's backoff. A trial that waits for diagnostics is as long.
	restartingAPI = 2
	// A service restarts after five seconds, and a pod at once and then after ten.
	serviceCrashLoop, podCrashLoop = 4, 2

	// podOverlap is Kubernetes' grace period and the start of a kubelet. One that has restarted starts a changed static pod while it
	// still stops the old one, and the new one exits with "address already in use".
	podOverlap = 45 * time.Second

	apiServerPod = "kube-system/" + string(talos.APIServer)
)

// watching notes how the node is before step begins its trial. The hooks have run, so a check that they fail on purpose is
// left to the end of the turn.
func watching(step handler) handler {
	return func(ctx context.Context, n *node) (transition, error) {
		if err := n.endInheritedTrial(ctx); err != nil {
			return transition{}, err
		}

		limits := n.r.o.Timeouts
		t := &trial{length: limits.Try, checks: map[string]time.Time{}, excused: map[string]int{}, failures: map[string]failureCount{}}
		drift := n.r.o.Configs.Drift(ctx, n.record.Node, n.record.Host, n.record.Target.String())
		if drift.ResetsMTU { // the plan may have seen the node in an interrupted trial, which Talos has rolled back since
			n.record.resetMTUFirst()
		}
		if err := n.probeBefore(ctx, drift); err != nil {
			return transition{}, err
		}
		t.mayEndEarly = n.mayEndEarly(drift)
		switch r := n.record; {
		case r.Role == ControlPlane && r.NewHost != "":
			t.length *= movingMember
		case r.Role == ControlPlane && drift.RestartsAPI, n.awaitsDiagnostics():
			t.length *= restartingAPI
		}
		if t.changesManifests = n.record.Role == ControlPlane && n.probes.uses(compare.ObserveManifests); t.changesManifests {
			t.objects, t.objectsKnown = n.manifestObjects(ctx, n.record.Host)
		}
		began := time.Now()
		for _, c := range n.r.o.Custom.Look(ctx, []string{n.record.Node}) {
			if c.Err == nil {
				t.checks[c.Check] = time.Time{}
			}
		}
		t.length += time.Since(began).Truncate(time.Second) // the checks will take as long again
		if n.record.Repair {
			t.broken = n.examine(ctx, n.record.Host).problem != ""
		}
		err := guard.Retry(ctx, time.Now().Add(limits.Gate), limits.Poll, func() (err error) {
			if t.seen = n.r.inspect(ctx, n.record.Host); t.seen.Err != nil && !n.record.Repair {
				return t.seen.Err
			}
			if t.before, err = n.r.effects(ctx, n.record.Host); err != nil {
				return err
			}
			n.record.Previous, err = n.r.o.Configs.Remember(ctx, n.record)
			return err
		})
		if err != nil {
			return transition{}, cmp.Or(ctx.Err(), Failure(VerdictConfig, "read its state before try mode: %w", err))
		}
		if n.probes.uses(compare.ObserveKubelet) {
			t.overlap = time.Now().Add(min(podOverlap, t.length/4))
		}
		n.trial, t.serving = t, t.before.Pods[apiServerPod].Containers
		return step(ctx, n)
	}
}

func (r *Runner) effects(ctx context.Context, host string) (talos.Effects, error) {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	return r.o.Talos.Effects(ctx, host)
}

// diagnosis is one look at a node.
type diagnosis struct {
	// answers is true if the right machine does.
	answers bool
	// problem may pass by itself, and crash does not. crash is only redacted for the config that is active, so it must
	// not be shown after a rollback (I9).
	problem, crash string
	failures       []talos.Failure
	// object is the name of its Node object.
	object string
}

// ailment is examine, except that a node which was broken before only has to answer.
func (n *node) ailment(ctx context.Context, host string) diagnosis {
	d := n.examine(ctx, host)
	if d.answers && n.record.Repair && (n.trial == nil || n.trial.broken) {
		d.problem = ""
	}
	return d
}

// examine looks at the node over a new connection, and says what is wrong with it.
func (n *node) examine(ctx context.Context, host string) diagnosis {
	seen := n.r.inspect(ctx, host)
	switch {
	case !seen.Reached:
		return diagnosis{problem: "it does not respond at " + host}
	case n.record.UUID != "" && seen.Facts.UUID != "" && !sameUUID(n.record.UUID, seen.Facts.UUID):
		return diagnosis{problem: "another machine responds at " + host}
	}
	d := diagnosis{answers: true, problem: verdict.Unready(seen), failures: seen.Failures, object: seen.Kubernetes.Name}
	if d.problem == "" && seen.Kubernetes.Registered && !seen.Kubernetes.Ready {
		d.problem = "it is not Ready in Kubernetes"
	}
	if d.problem != "" {
		d.problem += verdict.Causes(seen)
	}
	now, err := n.r.effects(ctx, host)
	if err = cmp.Or(err, seen.Err); err != nil {
		d.problem = cmp.Or(d.problem, err.Error())
		return d
	}
	if t := n.trial; t != nil {
		n.addMirrorPods(ctx, seen, now)
		d.crash = cmp.Or(t.crashingService(seen, now), t.crashingPod(seen, now), t.newDiagnostic(seen))
		d.problem = cmp.Or(d.problem, t.staleKubelet(now), t.pendingPod(now), t.unsetParams(now), t.unassignedAddresses(now), t.unmountedVolume(now))
	}
	if d.problem == "" {
		d.problem = cmp.Or(n.memberProblem(ctx, host, now), n.objectProblem(ctx, seen, now))
	}
	return d
}

func (t *trial) crashingService(seen talos.Running, now talos.Effects) string {
	for _, c := range seen.Crashes {
		if t.before.Crashes[c.Service] == 0 && now.Crashes[c.Service] >= serviceCrashLoop {
			return fmt.Sprintf("its service %s keeps crashing: %s", c.Service, c.Message)
		}
	}
	return ""
}

// isOld reports whether the status of a changed pod is still that of its predecessor.
func (t *trial) isOld(name string, pod talos.PodEffect) bool {
	was := t.before.Pods[name]
	return pod.Definition != was.Definition && pod.Containers != "" && pod.Containers == was.Containers
}

// pendingPod names a changed static pod that is not ready in its new form.
func (t *trial) pendingPod(now talos.Effects) string {
	for _, name := range slices.Sorted(maps.Keys(now.Pods)) {
		switch pod := now.Pods[name]; {
		case t.isOld(name, pod):
			return "its kubelet has not replaced the static pod " + name
		case pod.Definition != t.before.Pods[name].Definition && !pod.Ready:
			return "its static pod " + name + " is not ready (" + cmp.Or(pod.Reason, "`kubectl describe pod` has the reason") + ")"
		}
	}
	return ""
}

func (t *trial) staleKubelet(now talos.Effects) string {
	if now.StaleKubelet == t.before.StaleKubelet {
		return ""
	}
	return now.StaleKubelet
}

// unsetParams names the kernel parameters that have been refused since the trial began.
func (t *trial) unsetParams(now talos.Effects) string {
	unset := slices.DeleteFunc(slices.Clone(now.Unset), func(key string) bool { return slices.Contains(t.before.Unset, key) })
	if len(unset) == 0 {
		return ""
	}
	return "its kernel does not have " + strings.Join(unset, ", ") + ": it rejects the value, or a program such as the CNI overwrites it"
}

// unassignedAddresses names the addresses that the trial has added, and that no link has.
func (t *trial) unassignedAddresses(now talos.Effects) string {
	missing := slices.DeleteFunc(slices.Clone(now.Unassigned), func(id string) bool { return slices.Contains(t.before.Unassigned, id) })
	if len(missing) == 0 {
		return ""
	}
	return "Talos has not assigned " + strings.Join(missing, ", ") + ": the link may not exist"
}

// unmountedVolume names a volume that is not ready since the trial began.
func (t *trial) unmountedVolume(now talos.Effects) string {
	for _, id := range slices.Sorted(maps.Keys(now.Unmounted)) {
		if t.before.Unmounted[id] == "" {
			status := wording.InlineCommand("talosctl", "get", "volumestatus", id, "-o", "yaml")
			return "its volume " + id + " is " + now.Unmounted[id] + " (see " + status + ")"
		}
	}
	return ""
}

// addMirrorPods adds their readiness to the static pods of a worker. A pod has no mirror if admission refuses it, and runs
// all the same.
func (n *node) addMirrorPods(ctx context.Context, seen talos.Running, now talos.Effects) {
	if n.record.Role == ControlPlane || len(now.Pods) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	mirrors, _ := n.r.o.Kubernetes.MirrorPods(ctx, seen.Kubernetes.Name) // the gate reports an API that does not respond
	for name, pod := range now.Pods {
		if reason := mirrors[name]; reason != "" {
			pod.Ready, pod.Reason = false, reason
			now.Pods[name] = pod
		}
	}
}

// crashingPod names a changed static pod that keeps crashing by its own fault. The API server exits without etcd, and
// the other pods without the API server. Statuses are polled, so that must have been ready at two looks in a row.
func (t *trial) crashingPod(seen talos.Running, now talos.Effects) (crash string) {
	api, last := now.Pods[apiServerPod], t.serving
	if t.serving = ""; api.Ready && !t.isOld(apiServerPod, api) {
		t.serving = api.Containers
	}
	for _, name := range slices.Sorted(maps.Keys(now.Pods)) {
		pod := now.Pods[name]
		was, existed := t.before.Pods[name]
		served := seen.Role == Worker || t.serving != "" && t.serving == last
		if name == apiServerPod {
			served = seen.Etcd.Healthy
		}
		switch {
		case t.broken, pod.Definition == was.Definition, t.isOld(name, pod), existed && !was.Ready:
		case !served, time.Now().Before(t.overlap):
			t.excused[name] = pod.Restarts
		case pod.Exit != "" && pod.Restarts >= t.excused[name]+podCrashLoop:
			crash = cmp.Or(crash, fmt.Sprintf("its static pod %s keeps crashing: %s after %d restarts", name, pod.Exit, pod.Restarts))
		}
	}
	return crash
}

// memberProblem asks the etcd of a control plane itself, because Talos only checks it every 20 seconds.
func (n *node) memberProblem(ctx context.Context, host string, now talos.Effects) string {
	if n.record.Role != ControlPlane {
		return ""
	}
	etcd := verdict.SurveyEtcd(ctx, []verdict.EtcdNode{{Name: n.record.Node, Host: host, API: n.r.o.Talos}}, 1, n.r.o.Timeouts.Call)
	status := etcd.Status[n.record.Node]
	i := slices.IndexFunc(etcd.Members, func(m talos.Member) bool { return m.ID == status.MemberID })
	switch err := cmp.Or(status.Err, etcd.Err); {
	case err != nil:
		return fmt.Sprintf("its etcd does not respond: %v", err)
	case i < 0 || status.Leader == 0:
		return "its etcd is not part of the quorum"
	case len(now.Advertised) > 0 && !etcd.Members[i].Advertises(now.Advertised):
		return fmt.Sprintf("etcd lists it at %s, and not at %v", strings.Join(etcd.Members[i].PeerURLs, ", "), now.Advertised)
	}
	return ""
}

// objectProblem compares the labels and taints that the trial changes with the Node object. Talos sends them in one
// update, and only logs a refusal (controllers/k8s/node_apply.go).
func (n *node) objectProblem(ctx context.Context, seen talos.Running, now talos.Effects) string {
	t := n.trial
	if t == nil || n.r.o.NoDrain || seen.Kubernetes.Unregistered || maps.Equal(t.before.Labels, now.Labels) && maps.Equal(t.before.Taints, now.Taints) {
		return ""
	}
	object, err := n.r.nodeObject(ctx, seen.Kubernetes.Name)
	if err != nil {
		return fmt.Sprintf("its labels and taints cannot be read: %v", err)
	}
	missed := slices.Concat(unapplied("label", t.before.Labels, now.Labels, object.Labels), unapplied("taint", t.before.Taints, now.Taints, object.Taints))
	if len(missed) == 0 {
		return ""
	}
	return fmt.Sprintf("its Node object differs from the config in %s (Kubernetes refuses the whole update if a worker changes a taint or a restricted label, "+
		"and Talos does not overwrite what others have set: use kubectl for these)", strings.Join(missed, ", "))
}

// unapplied names the keys that have changed in the config, and not on the object.
func unapplied(what string, before, wanted, object map[string]string) (names []string) {
	for key, value := range wanted {
		old, existed := before[key]
		if is, has := object[key]; (!existed || old != value) && (!has || is != value) {
			names = append(names, "the "+what+" "+key)
		}
	}
	for key, old := range before {
		_, stays := wanted[key]
		if is, has := object[key]; !stays && has && is == old {
			names = append(names, "the "+what+" "+key)
		}
	}
	slices.Sort(names)
	return names
}

func (r *Runner) nodeObject(ctx context.Context, name string) (workloads.KubernetesNode, error) {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	objects, err := r.o.Kubernetes.Nodes(ctx)
	if i := slices.IndexFunc(objects, func(k workloads.KubernetesNode) bool { return k.Name == name }); i >= 0 {
		return objects[i], nil
	}
	return workloads.KubernetesNode{}, cmp.Or(err, fmt.Errorf("there is no Node object %s", name))
}

// brokenChecks runs the user's checks, and describes those that passed before the trial and fail now. final is true when
// the patience of one is over. While other nodes are in their turns, a failure may be theirs, which
// does not matter in a wave.
func (n *node) brokenChecks(ctx context.Context) (problem string, final bool) {
	if len(n.trial.checks) == 0 || n.wave == nil && n.r.othersUnavailable([]string{n.record.Node}) {
		return "", false
	}
	var found []finding.Finding
	for _, c := range n.r.o.Custom.Look(ctx, []string{n.record.Node}) {
		switch since, passed := n.trial.checks[c.Check]; {
		case !passed:
		case c.Err == nil:
			n.trial.checks[c.Check] = time.Time{}
		default:
			since = cmp.Or(since, time.Now())
			n.trial.checks[c.Check], found, final = since, append(found, c.Finding()), final || time.Since(since) >= c.Patience
		}
	}
	return textOf(found), final
}
