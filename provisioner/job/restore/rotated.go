package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// remnant is what etcd keeps of a secret.
type remnant struct {
	// name selects its repair.
	secret, name, what string
	// find looks for a retired value in a snapshot. It is nil, or known is false, if only the snapshot's time can tell.
	find func(etcdsnapshot.Contents, rotation.Retired) (found, known bool)
}

// remnants lacks the Talos CA and the trustd token, which are only in the machine configs.
var remnants = []remnant{
	{
		rotation.BootstrapToken, rotation.BootstrapToken, "the Secret of the old bootstrap token, which is valid again until it is deleted",
		func(c etcdsnapshot.Contents, r rotation.Retired) (bool, bool) {
			_, found := c.Secrets["kube-system/"+tokenSecret(r.BootstrapTokenID)]
			return found, len(c.Secrets) > 0
		},
	},
	{
		rotation.KubernetesCA, rotation.KubernetesCA, "the pods of that time, and the old Kubernetes CA in the ConfigMaps kube-root-ca.crt",
		func(c etcdsnapshot.Contents, r rotation.Retired) (bool, bool) {
			return c.PublishesCA([]byte(r.KubernetesCA)), true
		},
	},
	{
		rotation.KubernetesCA, extensionCAs, "the old Kubernetes CA in the ConfigMap " + extensionCAs,
		func(c etcdsnapshot.Contents, r rotation.Retired) (bool, bool) {
			return c.ExtensionsTrustCA([]byte(r.KubernetesCA))
		},
	},
	{
		rotation.AggregatorCA, extensionCAs, "the old aggregator CA in the ConfigMap " + extensionCAs,
		func(c etcdsnapshot.Contents, r rotation.Retired) (bool, bool) {
			return c.ExtensionsTrustCA([]byte(r.AggregatorCA))
		},
	},
	{rotation.ServiceAccountKey, rotation.ServiceAccountKey, "service account token Secrets that the old key has signed", nil},
	{
		rotation.EncryptionKey, rotation.EncryptionKey, "Secrets that are encrypted with the old key",
		func(c etcdsnapshot.Contents, r rotation.Retired) (bool, bool) {
			return c.Secrets.Decrypt(r.EncryptionKey).Readable > 0, len(c.Secrets) > 0
		},
	},
}

const extensionCAs = "extension-apiserver-authentication"

func tokenSecret(id string) string { return "bootstrap-token-" + id }

// reviewRotations refuses a snapshot that the API server could not read, and notes the retired secrets that it brings back.
func (r *Restore) reviewRotations(ctx context.Context, location string, c etcdsnapshot.Contents) error {
	doubtful, err := backup.CheckKeys(ctx, r.cluster, location, c)
	if err != nil {
		return err
	}
	if doubtful > 0 {
		r.snapshotNotes = append(r.snapshotNotes, fmt.Sprintf("%d of the snapshot's Secrets need an encryption key that the cluster no longer has. "+
			"If it was taken after that rotation had ended, they are deleted ones. Otherwise the API server cannot list Secrets after the restore.", doubtful))
	}
	r.record.Rotated = nil
	for _, retired := range r.bundle.Former() {
		found := compareRotation(c, backup.TakenAt(location), retired)
		for _, m := range found.remnants {
			r.record.Rotated = append(r.record.Rotated, m.name)
		}
		if found.verb != "" {
			r.snapshotNotes = append(r.snapshotNotes, found.describe(retired))
		}
	}
	if !slices.Contains(r.record.Rotated, rotation.KubernetesCA) && !r.acceptsPublishedCA(ctx, c) { // no bundle records a rotation by talosctl
		r.record.Rotated = append(r.record.Rotated, rotation.KubernetesCA, extensionCAs)
		found := comparison{"is", slices.DeleteFunc(slices.Clone(remnants), func(m remnant) bool { return m.secret != rotation.KubernetesCA })}
		r.snapshotNotes = append(r.snapshotNotes, found.describe(rotation.Retired{Secrets: []string{rotation.KubernetesCA}}))
	}
	r.record.Rotated = slices.Compact(slices.Sorted(slices.Values(r.record.Rotated)))
	return ctx.Err()
}

// acceptsPublishedCA asks the first control plane that responds. Without one, the restore is refused anyway.
func (r *Restore) acceptsPublishedCA(ctx context.Context, c etcdsnapshot.Contents) bool {
	for _, p := range r.taking() {
		if cas, err := r.cluster.Talos(p.Node).KubernetesCAs(ctx, p.Host); err == nil {
			return c.PublishesCA(cas)
		}
	}
	return true
}

// comparison is what a snapshot has of one rotation.
type comparison struct {
	// verb says whether the snapshot "is" or "may be" from before its end, and is empty for a later one.
	verb     string
	remnants []remnant
}

// compareRotation trusts the content before the time, which is zero if it is unknown. An unfinished rotation has no time either.
func compareRotation(c etcdsnapshot.Contents, taken time.Time, retired rotation.Retired) (result comparison) {
	later := !retired.Time.IsZero() && !taken.Before(retired.Time)
	var found, searched bool
	var hidden []remnant
	for _, m := range remnants {
		var has, known bool
		if !slices.Contains(retired.Secrets, m.secret) {
			continue
		} else if m.find != nil {
			has, known = m.find(c, retired)
		}
		if found, searched = found || has, searched || known; has {
			result.remnants = append(result.remnants, m)
		} else if !known {
			hidden = append(hidden, m)
		}
	}
	switch {
	case later: // what was found are deleted Secrets, or else an earlier restore has left them
		return result
	case found, !taken.IsZero() && !searched && !retired.Reverted:
		result.verb = "is"
	case !searched && !retired.Reverted:
		result.verb = "may be"
	default:
		return result
	}
	if !retired.Reverted || !retired.Time.IsZero() { // otherwise the old values still issue
		result.remnants = append(result.remnants, hidden...)
	}
	return result
}

func (c comparison) describe(retired rotation.Retired) string {
	var text strings.Builder
	names := strings.Join(retired.Secrets, ", ")
	switch ended := retired.Time.Format(time.DateTime) + " UTC"; {
	case retired.Time.IsZero():
		fmt.Fprintf(&text, "The snapshot %s from before the end of a rotation (%s).", c.verb, names)
	case retired.Reverted:
		fmt.Fprintf(&text, "The snapshot %s from during the rotation that was reverted at %s (%s).", c.verb, ended, names)
	default:
		fmt.Fprintf(&text, "The snapshot %s from before the rotation that ended at %s (%s).", c.verb, ended, names)
	}
	text.WriteString(" The CAs and keys in the machine configs stay as they are, so an old talosconfig or kubeconfig does not become valid again.")
	if len(c.remnants) > 0 {
		text.WriteString(" It brings back:")
	}
	for _, m := range c.remnants {
		text.WriteString("\n  - " + m.what)
	}
	return text.String()
}

func (r *Restore) bundleNotes() []string {
	switch {
	case r.bundleErr != nil:
		return []string{fmt.Sprintf("The snapshot was not checked for rotated secrets: %v", r.bundleErr)}
	case r.bundle != nil && r.bundle.Rotation != nil:
		return []string{"A rotation is unfinished. After the restore, continue it with " + advice.Rotate.Of(r.Request.Cluster).Inline() + "."}
	}
	return nil
}
