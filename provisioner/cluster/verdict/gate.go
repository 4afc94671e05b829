package verdict

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/talos"
)

// Gate returns what the other control planes have against taking a node away. As for a reboot, each of them must be at work (I17).
//
// A node that is broken itself is being repaired, and waits for no other (I24). The exception is one whose API server still works,
// because that may be the last. Those without one go first.
func Gate(cluster string, n Node, controlPlanes []Node) (found []Finding) {
	isRepair := n.isBroken()
	if isRepair && !n.ServesAPI() {
		return nil
	}

	for _, other := range controlPlanes {
		switch {
		case other.Name == n.Name, isRepair && other.ServesAPI():
		case !other.Talos.Reached:
			found = append(found, other.Absence(cluster))
		case len(other.Talos.UnreadyPods) > 0:
			found = append(found, other.findUnreadyPods(cluster)[0])
		case Unready(other.Talos) != "":
			found = append(found, find(NotRunning, other.Name, "%s", Unready(other.Talos)))
		}
	}

	return found
}

// isBroken is false after a timeout, which says nothing about the node (I14).
func (n Node) isBroken() bool {
	r := n.Talos
	isNotReady := !r.Kubernetes.Ready && !r.Kubernetes.Unregistered

	return !r.Unanswered() && (!r.Reached || Unready(r) != "" || isNotReady)
}

// ServesAPI reports whether Talos shows a working API server on the node.
func (n Node) ServesAPI() bool {
	return n.ControlPlane && n.Talos.Reached && EtcdDown(n.Talos) == "" && !slices.Contains(n.Talos.UnreadyPods, talos.APIServer)
}
