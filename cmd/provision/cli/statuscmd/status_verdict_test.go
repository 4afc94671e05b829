package statuscmd

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestStatusGivesTheVerdictsThatNeedSomebody(t *testing.T) {
	t.Parallel()
	crowded := func(node string) api.HealthIssue {
		return api.HealthIssue{Code: "etcd-size", Status: api.ClusterHealthy, Node: node, Text: "nearly full", Hint: "defragment"}
	}
	all := []api.ClusterHealth{
		{Cluster: "fine", Status: api.ClusterHealthy, Etcd: []api.EtcdSize{{Size: 1 << 20, Quota: 2 << 30}, {Size: 1 << 30, InUse: 1 << 29, Quota: 2 << 30}}},
		{Cluster: "full", Status: api.ClusterHealthy, Findings: []api.HealthIssue{crowded("cp-1"), crowded("cp-2")}},
		{Cluster: "sick", Status: api.ClusterUnhealthy, Findings: []api.HealthIssue{
			{Code: "node-not-ready", Status: api.ClusterUnhealthy, Node: "w-1", Text: "the table has this"},
			{Code: "etcd-members", Status: api.ClusterUnhealthy, Text: "a member too many", Hint: "remove it"},
		}},
	}
	for clusters, want := range map[string]string{
		"fine":           "\nCluster fine: etcd has 1.0 GiB of 2.0 GiB (512 MiB in use)\n",
		"fine other":     "",
		"fine full sick": "\nCluster full:\n  warning: cp-1: nearly full\n  -> defragment\n", // the condition of sick has its findings
	} {
		var (
			nodes []heldNode
			got   strings.Builder
		)
		for name := range strings.FieldsSeq(clusters) {
			nodes = append(nodes, heldNode{Node: store.Node{Cluster: name}})
		}
		printVerdicts(&got, all, nodes)
		if diff := cmp.Diff(want, got.String()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", clusters, diff)
		}
	}
}
