package preflight

import (
	"fmt"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// memberOfOtherCluster protects a machine whose file has moved. --reinstall still takes a worker. For a running control
// plane, it would ask the etcd of the wrong cluster (I13).
func memberOfOtherCluster(r request) (text, hint string) {
	votes := r.Membership.Role == observation.ControlPlane && r.RunsConfig()
	mayBeWiped := r.action&Reinstall != 0 && (!votes || r.consent.DataLoss)
	if !r.InOtherCluster() || mayBeWiped {
		return "", ""
	}

	cluster, name := r.Membership.Cluster, r.Membership.Name
	hint = "move its file back, or remove it there first with " + advice.Remove.Of(cluster, name).Inline()
	if r.System == observation.Silent {
		hint = "bring it back, and then " + hint + "; if it will not come back, run " + advice.Remove.Of(cluster, name).With("--dead").Inline()
	}
	return fmt.Sprintf("it is still a member of the cluster %s, as %s", cluster, name), hint
}

// memberIsOff protects a member that the state does not know (I14).
func memberIsOff(r request) (text, hint string) {
	isMember := r.Membership.Cluster != "" && !r.InOtherCluster()
	isOff := r.System == observation.Silent && r.Powered() == observation.No
	return when(isMember && isOff, "it is powered off, and its cluster lists it as the member %s", r.Membership.Name),
		advice.AskDiagnosis(r.Node.Cluster)
}
