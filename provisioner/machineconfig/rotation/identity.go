package rotation

import "strings"

// SharedHint is the remedy for two clusters with one Identity.
const SharedHint = "give the cluster that is not installed yet its own secrets bundle, such as a new one from `talosctl gen secrets`"

// Identity is what tells a cluster from all others. It has only digests of public values.
type Identity struct {
	ClusterID string
	// CAs has the ID of each issuing CA by its name.
	CAs map[string]string
	// Discovers is true if the nodes find each other through a discovery service.
	Discovers bool
}

// JoinsEtcdOf reports whether a new control plane may join the etcd of another cluster. Talos tries every control plane that
// discovery finds under its cluster ID (internal/pkg/etcd/endpoints.go).
func (id Identity) JoinsEtcdOf(other Identity) bool {
	return id.Discovers && other.Discovers && id.ClusterID != "" && id.ClusterID == other.ClusterID
}

// DescribeShared names what two clusters have in common and its harm, or returns "".
func (id Identity) DescribeShared(other Identity) string {
	var titles, harms []string
	if id.ClusterID != "" && id.ClusterID == other.ClusterID {
		titles = []string{"cluster ID"}
		harms = []string{"discovery can lead a control plane of one into the etcd of the other"}
	}
	withoutCAs := len(titles)
	for _, s := range Secrets {
		if ca := id.CAs[s.Name]; ca != "" && ca == other.CAs[s.Name] {
			titles = append(titles, s.Title)
		}
	}
	if len(titles) == 0 {
		return ""
	}
	if len(titles) > withoutCAs {
		harms = append(harms, "the credentials of one open the other")
	}
	return strings.Join(titles, ", ") + ", so " + strings.Join(harms, ", and ")
}
