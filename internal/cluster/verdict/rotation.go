package verdict

import "github.com/talos-provision/provision/internal/config/rotation"

// The remedies for a cluster whose secrets are newer than the inventory's. NAME stands for the cluster.
const (
	rotatedCause = "the likely cause is `talosctl rotate-ca`, or a rotation that this checkout has not pulled: pull, or else "
	importHint   = "update the secrets bundle with `provision cluster rotate NAME --from-cluster --talosconfig FILE`, where FILE is the new talosconfig"

	// RotatedTalosCAHint is for a machine of the cluster that rejects the inventory's credentials.
	RotatedTalosCAHint = rotatedCause + importHint
	// RotatedSecretsHint is for one that accepts them, and has other secrets.
	RotatedSecretsHint = rotatedCause + "update the secrets bundle with `provision cluster rotate NAME --from-cluster`"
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
