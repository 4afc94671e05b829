package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has the probes that ask Kubernetes whether a node starts and keeps pods.

// probeWithPod only connects to the pod of a worker. On a control plane, the result would depend on whether its own API
// server happens to get the request.
func (n *node) probeWithPod(ctx context.Context, host string) []probeResult {
	pod := workloads.ProbePod{Connect: n.record.Role == Worker && !n.probes.hasWaived(probeTraffic)}
	pod.Paths = n.listAPIPaths(host)
	var lookup error
	pod.LookupImage, lookup = n.findLookupImage(ctx, host)
	err := n.startProbePod(ctx, host, pod)
	if !hasStarted(err) && lookup == nil && !n.probes.hasPassed(probeLookup) { // admission or a registry may only refuse that image
		lookup = err
		pod.LookupImage = ""
		err = n.startProbePod(ctx, host, pod)
	}
	if !hasStarted(err) {
		return []probeResult{{probePod, err}}
	}
	results := []probeResult{{probePod, nil}}
	switch {
	case errors.Is(err, workloads.ErrProbeUnreachable):
		results = append(results, probeResult{probeTraffic, workloads.ErrProbeUnreachable})
	case pod.Connect:
		results = append(results, probeResult{probeTraffic, nil})
	}
	if failed, is := errors.AsType[workloads.LookupError](err); is {
		lookup = failed
	}
	results = append(results, probeResult{probeLookup, lookup})

	hasTriedPaths := lookup == nil || errors.Is(lookup, workloads.ErrLookupFailed)
	if !hasTriedPaths {
		return results
	}

	failures, _ := errors.AsType[workloads.ProbePathErrors](err)
	for _, path := range pod.Paths {
		results = append(results, probeResult{path.Name, failures[path.Name]})
	}

	return append(results, probeResult{workloads.ProbeFullName, failures[workloads.ProbeFullName]})
}

// listAPIPaths adds a control plane's own API server, because the Service picks any. Only its own pods keep their addresses on
// the way there, so a firewall may drop just them (siderolabs/talos#8945).
func (n *node) listAPIPaths(host string) []workloads.ProbePath {
	paths := []workloads.ProbePath{{Name: probeAPI}}
	if n.record.Role == ControlPlane {
		paths = append(paths, workloads.ProbePath{Name: probeOwnAPI, Host: host, Port: constants.DefaultControlPlanePort})
	}

	return slices.DeleteFunc(paths, func(path workloads.ProbePath) bool { return n.probes.hasWaived(path.Name) })
}

// hasStarted reports whether err is the result of a probe pod that has run.
func hasStarted(err error) bool {
	hasFailedInside := errors.As(err, new(workloads.LookupError)) || errors.As(err, new(workloads.ProbePathErrors))

	return err == nil || errors.Is(err, workloads.ErrProbeUnreachable) || hasFailedInside
}

// findLookupImage returns the image that the node's kubelet had at the first probe. Every node can pull it, and it is a Debian
// with sh and getent (Dockerfile of siderolabs/kubelet). The sandbox image has no program that resolves a name.
func (n *node) findLookupImage(ctx context.Context, host string) (string, error) {
	p := n.probes
	// In a rotation, kube-proxy and DNS may be cut off from the API until their pods are replaced.
	if !n.runsProbePod() || p.hasWaived(probeLookup) || n.r.o.Rotation != nil {
		return "", errors.ErrUnsupported
	}
	if p.lookupImage != "" {
		return p.lookupImage, nil
	}
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	components, err := n.r.o.Talos.Components(ctx, host)
	p.lookupImage = components[talos.Kubelet].Image
	if p.lookupImage == "" {
		return "", cmp.Or(err, errors.ErrUnsupported)
	}
	return p.lookupImage, nil
}

func (n *node) runsProbePod() bool { return n.probes.object != "" && !n.r.o.NoProbePod }

// startProbePod returns errors.ErrUnsupported if the rollout does without the pod.
func (n *node) startProbePod(ctx context.Context, host string, pod workloads.ProbePod) error {
	p := n.probes
	if !n.runsProbePod() {
		return errors.ErrUnsupported
	}
	// An upgrade may bring another image, and a broken node has no sandbox to tell it.
	image, err := n.r.readSandboxImage(ctx, host)
	p.image = cmp.Or(image, p.image)
	switch {
	case p.image != "":
		pod.Node = p.object
		pod.Image = p.image
		pod.Timeout = p.timeout
		return n.r.runProbePod(ctx, host, pod)
	case p.hasPassed(probePod):
		return errors.New("its container runtime reports no pod")
	}
	return err
}

func (r *Runner) readSandboxImage(ctx context.Context, host string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	return r.o.Talos.SandboxImage(ctx, host)
}

func (r *Runner) runProbePod(ctx context.Context, host string, pod workloads.ProbePod) error {
	const looksPerPoll = 10 // a pod starts within seconds
	pod.Poll = r.o.Timeouts.Poll / looksPerPoll
	err := r.o.Kubernetes.RunProbePod(ctx, pod)
	if failed, is := errors.AsType[*workloads.ProbeError](err); is {
		return errors.New(failed.Problem + r.quoteRedacted(ctx, host, failed.Message))
	}
	return err
}

// planProbePod says in a plan why no pod will verify the change. It creates nothing, so only the run finds every reason.
func (r *Runner) planProbePod(ctx context.Context, plan Plan) []finding.Finding {
	if len(plan.tasks) == 0 || len(plan.Blocked()) > 0 || plan.Repairs() || r.o.Software.kind().OneNode || r.o.Software == SoftwareDefrag {
		return nil
	}
	var err error
	switch first := plan.tasks[0].Record; {
	case r.o.NoDrain:
		err = errNoDrain
	case r.o.NoProbePod:
		err = errors.New("upgrade.noProbePod is set")
	default:
		pod := workloads.ProbePod{Node: cmp.Or(first.KubernetesName, "any"), Timeout: r.o.Timeouts.Call, DryRun: true}
		if pod.Image, err = r.readSandboxImage(ctx, first.Host); err == nil {
			err = r.runProbePod(ctx, first.Host, pod)
		}
	}
	if err == nil || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	f := finding.Find(finding.CodeNotVerified, "", "it is not verified that the nodes still start pods: %v", err)
	f.Hint = "check that yourself after the first node"
	return []finding.Finding{f}
}

func (n *node) readNodeStatus(ctx context.Context) (workloads.NodeStatus, error) {
	if n.probes == nil || n.probes.object == "" {
		return workloads.NodeStatus{}, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	return n.r.o.Kubernetes.NodeStatus(ctx, n.probes.object)
}

func (n *node) checkEvictions(ctx context.Context) error {
	status, err := n.readNodeStatus(ctx)
	if err != nil {
		return err
	}
	return n.findEvictions(status)
}

// findEvictions returns an error if the node is under pressure, or has evicted pods since its change.
func (n *node) findEvictions(now workloads.NodeStatus) error {
	if len(now.Pressure) > 0 {
		return fmt.Errorf("its Node has the condition %s, so an eviction threshold is met", strings.Join(now.Pressure, " and "))
	}
	if n.probes.before == nil || n.record.Disruption == DisruptionReboot { // a shutdown rejects pods too
		return nil
	}
	if evicted := namesExcept(now.Evicted, n.probes.before.Evicted); len(evicted) > 0 {
		return fmt.Errorf("its kubelet has evicted %s, such as %s", english.Plural(len(evicted), "pod", "pods"), evicted[0])
	}
	return nil
}

// hasRebootedWithoutAPI reports whether Kubernetes has seen a new boot of a node whose Talos API does not respond.
func (n *node) hasRebootedWithoutAPI(ctx context.Context, seen talos.Running) bool {
	if seen.Reached || n.probes == nil || n.probes.before == nil {
		return false
	}
	now, err := n.readNodeStatus(ctx)
	return err == nil && now.NotReady == "" && now.BootID != n.probes.before.BootID
}
