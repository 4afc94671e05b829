package verdict

import (
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/talos"
)

// expiryWarning is how long before its end a certificate is reported.
const expiryWarning = 30 * 24 * time.Hour

const kubernetesCA = "kubernetes-ca"

// renewals has the remedy for each certificate. Talos accepts a second aggregator CA only in KubeAggregatorCAConfig, and never a
// second etcd CA.
var renewals = map[string]advice.Hint{
	talos.ClientCertificate: advice.Text("generate a new one with `talosctl config new`, and set it in the inventory; `provision inventory validate` prints the whole command"),

	"talos-ca":      advice.Format("rotate it with %s", advice.Rotate.OnCluster("--secrets", "talos-ca")),
	kubernetesCA:    advice.Format("rotate it with %s", advice.Rotate.OnCluster("--secrets", "kubernetes-ca")),
	"aggregator-ca": advice.Format("rotate it with %s; that needs the documents of Talos 1.14, so upgrade an older cluster and run %s first", advice.Rotate.OnCluster("--secrets", "aggregator-ca"), advice.Migrate.OnCluster()),
	"etcd-ca":       advice.Format("no tool rotates it, because etcd loses its quorum: take a snapshot, replace cluster.etcd.ca on all control planes with `talosctl edit machineconfig`, reboot them together, and run %s", advice.Rotate.OnCluster("--from-cluster")),
}

var expiredKubernetesCAHint = advice.Format("a rotation needs the Kubernetes API, so it is too late for one: replace the CA on all nodes with `talosctl edit machineconfig`, and run %s", advice.Rotate.OnCluster("--from-cluster"))

// Certificates returns the earliest end of each certificate, sorted by name.
func (o Observation) Certificates() (all []talos.Certificate) {
	for _, n := range o.Nodes {
		for _, c := range n.Talos.Certificates {
			if i := slices.IndexFunc(all, func(known talos.Certificate) bool { return known.Name == c.Name }); i < 0 {
				all = append(all, c)
			} else if c.NotAfter.Before(all[i].NotAfter) {
				all[i] = c
			}
		}
	}
	slices.SortFunc(all, func(a, b talos.Certificate) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (o Observation) expiryFindings() (found []Finding) {
	for _, c := range o.Certificates() {
		day := c.NotAfter.UTC().Format(time.DateOnly)
		f := find(Expires, "", "the certificate %s expires on %s", c.Name, day)
		if o.Time.After(c.NotAfter) {
			f = find(Expired, "", "the certificate %s has expired on %s", c.Name, day)
		}
		f.Hint = renewals[c.Name].For(o.subject())
		if f.Code == Expired {
			switch c.Name {
			case talos.ClientCertificate: // the cluster does not depend on it
				f.Status = Unknown
			case kubernetesCA:
				f.Hint = expiredKubernetesCAHint.For(o.subject())
			}
		}
		if c.NotAfter.Sub(o.Time) < expiryWarning {
			found = append(found, f.about(c.Name))
		}
	}
	return found
}
