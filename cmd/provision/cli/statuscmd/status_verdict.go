package statuscmd

import (
	"io"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
)

// printVerdicts prints the findings on the clusters of some nodes that printRemedies and the conditions lack. Only the condition
// has a word for a cluster. Of several clusters, it omits those that need nobody.
func printVerdicts(w io.Writer, all []api.ClusterHealth, nodes []heldNode) {
	shown := map[string]bool{}
	for _, n := range nodes {
		shown[n.Cluster] = true
	}
	all = slices.DeleteFunc(slices.Clone(all), func(h api.ClusterHealth) bool {
		_, hasEtcd := h.FullestEtcd()
		return !shown[h.Cluster] || len(findWarnings(h)) == 0 && (len(shown) > 1 || !hasEtcd)
	})
	if len(all) > 0 {
		session.Say(w, "\n")
	}
	for _, h := range all {
		size := ""
		if etcd, found := h.FullestEtcd(); found {
			size = " etcd has " + verdict.Database(etcd).String()
		}
		session.Say(w, "Cluster %s:%s\n", h.Cluster, size)
		for _, f := range findWarnings(h) {
			text := strings.TrimPrefix(f.Node+": "+f.Text, ": ")
			if f.Status == api.ClusterHealthy {
				text = "warning: " + text
			}
			session.Say(w, "  %s\n", text)
			if f.Hint != "" {
				session.Say(w, "  -> %s\n", f.Hint)
			}
		}
	}
}

func findWarnings(h api.ClusterHealth) []api.HealthIssue {
	return slices.DeleteFunc(h.Notices(), api.HealthIssue.IsBlocker)
}
