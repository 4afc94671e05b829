package verdict

import (
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

const rotatedCause = "the likely cause is `talosctl rotate-ca`, or a rotation that this checkout has not pulled: " +
	"pull, or copy the secrets bundle if git ignores it, or else "

// The remedies for a cluster whose secrets are newer than the inventory's.
var (
	importHint = advice.Format("update the secrets bundle with %s, where FILE is the new talosconfig", advice.Rotate.OnCluster("--from-cluster", "--talosconfig", "FILE"))

	// RotatedTalosCAHint is for a machine of the cluster that rejects the inventory's credentials.
	RotatedTalosCAHint = advice.Format(rotatedCause+"%s", importHint)
	// RotatedSecretsHint is for one that accepts them, and has other secrets.
	RotatedSecretsHint = advice.Format(rotatedCause+"update the secrets bundle with %s", advice.Rotate.OnCluster("--from-cluster"))
)

// DescribeRotation words an unfinished rotation for every display.
func DescribeRotation(pass string) string {
	return "a rotation of its secrets is unfinished, in " + rotation.Pass(pass).Describe()
}

func (o Observation) rotationFindings() []Finding {
	if o.RotationPass == "" {
		return nil
	}
	return []Finding{find(Rotating, "", "%s", DescribeRotation(o.RotationPass)).about(o.RotationPass)}
}

// AllReject reports whether several nodes run a config, and none accepts the inventory's credentials. Those are then more likely
// to be outdated than every address is to be wrong, even if no state knows the machines.
func (o Observation) AllReject() bool {
	rejecting := 0
	for _, n := range o.Nodes {
		if n.Talos.Reached {
			return false
		}
		if n.Talos.State == talos.Configured && n.Talos.WrongPKI {
			rejecting++
		}
	}
	return rejecting > 1
}
