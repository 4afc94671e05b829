package cli

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

func TestStatusGivesTheVerdictsThatNeedSomebody(t *testing.T) {
	t.Parallel()
	crowded := func(node string) web.HealthIssue {
		return web.HealthIssue{Code: "etcd-size", Status: web.ClusterHealthy, Node: node, Text: "nearly full", Hint: "defragment"}
	}
	all := []web.ClusterHealth{
		{Cluster: "fine", Status: web.ClusterHealthy, Etcd: []web.EtcdSize{{Size: 1 << 20, Quota: 2 << 30}, {Size: 1 << 30, InUse: 1 << 29, Quota: 2 << 30}}},
		{Cluster: "full", Status: web.ClusterHealthy, Findings: []web.HealthIssue{crowded("cp-1"), crowded("cp-2")}},
		{Cluster: "sick", Status: web.ClusterUnhealthy, Findings: []web.HealthIssue{
			{Code: "node-not-ready", Status: web.ClusterUnhealthy, Node: "w-1", Text: "the table has this"},
			{Code: "etcd-members", Status: web.ClusterUnhealthy, Text: "a member too many", Hint: "remove it"},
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
