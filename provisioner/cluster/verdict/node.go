package verdict

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Node is what is known of one member.
type Node struct {
	Name string
	// ControlPlane is also set for one that does not respond.
	ControlPlane bool
	// Installed means that its machine is known to have had a config of this cluster.
	Installed bool
	// Held means that somebody has put it on hold.
	Held bool
	// Fallback is the remedy for a node that has not come back from an upgrade of Talos. It is empty for any other.
	Fallback string
	// Foreign says why the Talos at its address is that of another machine, or is "".
	Foreign string
	Talos   talos.Running
	// Boot is the last one that a job has seen.
	Boot record.LastBoot
	// Hardware is what its BMC has last reported of its parts.
	Hardware bmcreport.Reading
	// BMCKey says why the key of its BMC is not trusted, and BMCLogin which login that has rejected. Each may be "".
	BMCKey, BMCLogin string
	// PodErrors are the last errors of its static pods, as ReadPodErrors returns them.
	PodErrors []string
	// Object is nil if the list of Nodes does not have it.
	Object *Object
}

// Object is a Node object.
type Object struct {
	Name      string
	Addresses []string
	Ready     bool
	// Pressure has the pressure conditions that are true.
	Pressure []string
	// Cordoned means that it has a cordon of ours, and ForeignCordon one of somebody else.
	Cordoned, ForeignCordon bool
	// HasPodCIDR is about spec.podCIDR, and NetworkUp means that a CNI has set the condition NetworkUnavailable to false.
	HasPodCIDR, NetworkUp bool
}

// ObjectOf returns what the rules need of a Node, or nil for nil.
func ObjectOf(n *workloads.KubernetesNode) *Object {
	if n == nil {
		return nil
	}

	return &Object{
		Name: n.Name, Addresses: n.Addresses, Ready: n.Ready, Pressure: n.Pressure, HasPodCIDR: n.HasPodCIDR, NetworkUp: n.NetworkUp,
		Cordoned: n.Ours, ForeignCordon: n.Unschedulable && !n.Ours,
	}
}

func (n Node) answers() bool { return n.Talos.Reached && n.Talos.Err == nil }

func (n Node) findings(cluster string, listed, apiDown bool) []Finding {
	r := n.Talos
	if n.Foreign != "" {
		return []Finding{find(WrongMachine, n.Name, "another machine responds at its address: %s", n.Foreign)}
	}
	if !r.Reached {
		return []Finding{n.Absence(cluster)}
	}
	if r.Err != nil {
		return []Finding{find(Incomplete, n.Name, "%v", r.Err)}
	}
	var found []Finding
	if text := EtcdDown(r); text != "" {
		found = append(found, find(NotRunning, n.Name, "%s", text).about(SubjectEtcd))
	}
	if r.Stage != "running" {
		found = append(found, find(NotRunning, n.Name, "%s", DescribeStage(r)).about(SubjectStage))
	}
	found = append(found, n.findUnreadyPods(cluster)...)
	switch {
	case r.Kubernetes.Unregistered: // its machine config says so
	case listed:
		found = slices.Concat(found, n.Registration(), n.findPressure())
	case apiDown:
		found = append(found, find(APIDown, n.Name, "the Kubernetes API is down, so its Node may not be Ready"))
	case !r.Kubernetes.Registered:
		found = append(found, find(NodeUnknown, n.Name, "Talos has no status of its Node, and the Kubernetes API could not be asked"))
	case !r.Kubernetes.Ready:
		found = append(found, find(NotReady, n.Name, "its Node object %s is not Ready", r.Kubernetes.Name))
	}
	if !r.Ready && len(found) == 0 { // each of the above also leaves a condition unmet
		found = append(found, find(NotRunning, n.Name, "%s", DescribeStage(r)).about(SubjectStage))
	}
	found = append(found, n.findUnbooted(cluster)...)
	return append(found, Convergence(advice.Subject{Cluster: cluster, Node: n.Name, Host: r.Host}, r)...)
}

// Ailments returns what keeps the cluster from being healthy, as far as the node's own Talos tells.
func (n Node) Ailments(cluster string) []Finding {
	return slices.DeleteFunc(n.findings(cluster, false, false), func(f Finding) bool { return f.Status == Healthy })
}

// The subjects of NotRunning, besides the names of static pods.
const (
	SubjectStage = "stage"
	SubjectEtcd  = "etcd"
)

// DescribeStage says why Talos does not report a node as running and ready.
func DescribeStage(r talos.Running) string {
	text := fmt.Sprintf("Talos is in stage %q", r.Stage)
	if !r.Ready {
		text += ", and is not ready"
	}
	if len(r.Unmet) > 0 {
		text += " (" + strings.Join(r.Unmet, "; ") + ")"
	}
	if r.Stall.HasCause() { // it explains the conditions
		return r.Stall.Describe() + "; " + text
	}
	if stall := r.Stall.Describe(); stall != "" {
		text += "; " + stall
	}
	return text
}

// Absence is the function Absence, with the likely cause if a machine of this cluster rejects its credentials.
func (n Node) Absence(cluster string) Finding {
	f := Absence(n.Name, n.Talos)
	if f.Code == WrongCluster && n.Installed {
		f.Text = "it was installed in this cluster, but has a different Talos CA than the inventory"
		f.Hint = RotatedTalosCAHint.For(advice.Subject{Cluster: cluster})
	}
	if f.Code == Unreachable || f.Code == Maintenance {
		f.Hint = n.Fallback
	}
	return f
}

// Absence says why a node has not been reached.
func Absence(name string, r talos.Running) Finding {
	switch {
	case r.State == talos.Maintenance:
		return find(Maintenance, name, "it is in maintenance mode, so it is not a node of the cluster")
	case r.WrongPKI:
		return find(WrongCluster, name, "it belongs to a different cluster than the talosconfig: %v", r.Err)
	case errors.Is(r.Err, talos.ErrAccessExpired), errors.Is(r.Err, talos.ErrNotAuthorized):
		return find(NoAccess, name, "cannot log in: %v", r.Err)
	case r.State == talos.Configured:
		return find(Incomplete, name, "cannot log in: %v", r.Err)
	}
	return find(Unreachable, name, "cannot log in: %v", r.Err)
}

// Unready says why a node that responds is not at work, or returns "". Talos' own readiness is not enough for a control
// plane, whose API server may not have started.
func Unready(r talos.Running) string {
	switch {
	case r.Stage != "running" || !r.Ready:
		return DescribeStage(r)
	case len(r.UnreadyPods) > 0:
		return fmt.Sprintf("its static pods %v are not ready (see `talosctl get staticpodstatus`)", r.UnreadyPods)
	}
	return EtcdDown(r)
}

// EtcdDown says what is wrong with the etcd service of a control plane, or returns "".
func EtcdDown(r talos.Running) string {
	switch e := r.Etcd; {
	case e.State != "" && e.State != "Running":
		return fmt.Sprintf("its etcd service is %s (%s)", e.State, e.Message)
	case e.HealthKnown && !e.Healthy:
		return "its etcd service fails its health check"
	}
	return ""
}

// Causes completes a text about a node that is not ready with what Talos reports as failing.
func Causes(r talos.Running) string {
	var text strings.Builder
	for _, c := range r.Crashes {
		if c.Service != r.Stall.Pull.Service { // DescribeStage has that
			text.WriteString("; its service " + c.Service + " has crashed: " + c.Message)
		}
	}
	for _, f := range r.PersistentFailures() {
		if !f.SinceBoot { // the node has been ready in spite of that
			text.WriteString("; " + f.String())
		}
	}
	return text.String()
}

// Registration judges the Node object. The Nodes must have been listed.
func (n Node) Registration() []Finding {
	switch {
	case n.Object == nil && n.Talos.Kubernetes.Unregistered:
		return nil
	case n.Object == nil:
		return []Finding{find(NotRegistered, n.Name, "Kubernetes has no Node object for it")}
	case !n.Object.Ready:
		return []Finding{find(NotReady, n.Name, "its Node object %s is not Ready", n.Object.Name)}
	}
	return nil
}

func (n Node) findPressure() (found []Finding) {
	if n.Object == nil {
		return nil
	}
	for _, condition := range n.Object.Pressure {
		found = append(found, find(Pressure, n.Name, "its Node object %s has the condition %s", n.Object.Name, condition).about(condition))
	}
	return found
}

// findCordons also names that of somebody else, which keeps Talos' own check from passing, and may keep a pod from its local volume.
func (n Node) findCordons() []Finding {
	switch {
	case n.Object == nil:
	case n.Object.Cordoned:
		return []Finding{find(Cordoned, n.Name, "it is cordoned by provision").about(n.Name)}
	case n.Object.ForeignCordon && n.answers():
		f := find(ForeignCordon, n.Name, "somebody else has cordoned it")
		f.Hint = "when it may run pods again, run " + wording.InlineCommand("kubectl", "uncordon", n.Object.Name)

		return []Finding{f}
	}

	return nil
}
