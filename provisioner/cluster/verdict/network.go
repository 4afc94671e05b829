package verdict

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// Network is what is wrong with the pods of the CNI, of kube-proxy and of cluster DNS. The gates of a rollout do not survey it,
// because a config, a reboot or an upgrade may each be the cure (I24).
type Network struct {
	Faults []*workloads.PodFault
	Err    error
}

// NetworkAPI is the part of the Kubernetes API that reports about these pods.
type NetworkAPI interface {
	FindNetworkFaults(ctx context.Context, onNodes map[string]bool) ([]*workloads.PodFault, error)
}

// mostLogs limits the logs of one survey. The pods of a DaemonSet mostly fail for one reason.
const mostLogs = 5

// SurveyNetwork looks at the pods of the nodes that answer. The control plane redacts their errors.
func (o Observation) SurveyNetwork(ctx context.Context, api NetworkAPI, talos workloads.Redactor, controlPlane string) Network {
	answering := map[string]bool{}
	for _, n := range o.Nodes {
		if n.answers() && n.Object != nil {
			answering[n.Object.Name] = true
		}
	}
	faults, err := api.FindNetworkFaults(ctx, answering)
	for _, fault := range faults[:min(len(faults), mostLogs)] {
		fault.ReadLastError(ctx, talos, controlPlane)
	}
	return Network{Faults: faults, Err: err}
}

var podCIDRHint = advice.Format("check that the controller manager or a cloud controller runs node-ipam-controller, and that the pod subnets "+
	"have room; if a change of the machine config is the cause, revert it and run %s", advice.ConfigApply.OnCluster())

// podCIDRFindings leaves alone a cluster that assigns no pod CIDR at all, and a Node whose CNI has addresses of its own.
func (o Observation) podCIDRFindings() (found []Finding) {
	if !slices.ContainsFunc(o.Nodes, func(n Node) bool { return n.Object != nil && n.Object.HasPodCIDR }) {
		return nil
	}
	for _, n := range o.Nodes {
		if object := n.Object; n.answers() && object != nil && !object.HasPodCIDR && !object.NetworkUp {
			found = append(found, find(NoPodCIDR, n.Name, "its Node object %s has got no pod CIDR, so it can take no workload", object.Name))
		}
	}
	return found
}

func (o Observation) networkFindings() (found []Finding) {
	for _, fault := range o.Network.Faults {
		i := slices.IndexFunc(o.Nodes, func(n Node) bool { return n.answers() && n.Object != nil && n.Object.Name == fault.Node })
		if i < 0 {
			continue
		}
		n := o.Nodes[i]
		f := find(NetworkPodFailing, n.Name, "%v", fault).about(fault.Namespace + "/" + fault.Pod)
		f.Hint = Advise(f, o.subject()) + "; `" + fault.Command() + "` has the whole error"
		if n.Held || n.Object.Cordoned { // somebody is working on it
			f.Status = Healthy
		}
		found = append(found, f)
	}
	if o.Network.Err != nil {
		found = append(found, find(NetworkPodsUnknown, "", "the CNI, kube-proxy and cluster DNS were not checked: %v", o.Network.Err))
	}
	return found
}
