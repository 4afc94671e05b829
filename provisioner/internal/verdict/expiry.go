package verdict

import (
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/talos"
)

// expiryWarning is how long before its end a certificate is reported.
const expiryWarning = 30 * 24 * time.Hour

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
		if c.Name == talos.ClientCertificate {
			if f.Code == Expired { // the cluster does not depend on it
				f.Status = Unknown
			}
			f.Hint = "generate a new one with `talosctl config new`, and set it in the inventory; `provision inventory validate` prints the whole command"
		}
		if c.NotAfter.Sub(o.Time) < expiryWarning {
			found = append(found, f.about(c.Name))
		}
	}
	return found
}
