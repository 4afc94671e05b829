package preflight

import (
	"fmt"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
)

// untestedAndUnread keeps a job from destroying something on a Talos whose API may have changed, unless the node has just
// answered what the job must read to finish (I12). A new etcd needs the phase that proves a wiped control plane empty.
func untestedAndUnread(r request) (text, hint string) {
	version, _ := release.Parse(r.Running.Version)
	if r.System != observation.Configured || release.JudgeTalos(version.Major, version.Minor) <= release.Known {
		return "", ""
	}

	const cause = "it runs Talos %s, which is untested with this version of provision, and "

	hint = "update provision to a release that supports this Talos"
	isControlPlane := r.Running.Role == "controlplane"
	needsNewEtcd := r.action&Restore != 0 || r.action&Reinstall != 0 && r.consent.DataLoss && r.Node.TalosVersion == r.Running.Version

	switch {
	case r.Running.Err != nil:
		return fmt.Sprintf(cause+"cannot be read completely: %v", r.Running.Version, r.Running.Err), hint
	case isControlPlane && needsNewEtcd && r.Running.Etcd.Phase == "":
		return fmt.Sprintf(cause+"does not report its etcd membership, so etcd could not be started after the wipe", r.Running.Version), hint
	}

	return "", ""
}
