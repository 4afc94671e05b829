package preflight

import (
	"cmp"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// staleEtcd prevents split brain: control planes that missed a restore can form the old cluster again. No flag overrides it.
func staleEtcd(r request) (text, hint string) {
	stale := r.Stale()
	if stale == nil {
		return "", ""
	}
	return stale.Text(), stale.Remedy(cmp.Or(r.Node.Cluster, r.Known.Cluster), cmp.Or(r.Node.Name, r.Known.Node))
}

// MayStart returns a Refusal if a machine that is off must stay off.
func MayStart(known machines.Found) error {
	if _, refusals := Check(&observation.Machine{Known: known}, Start, Consent{}); refusals != nil {
		return refusals[0]
	}
	return nil
}
