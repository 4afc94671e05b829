package operators_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
)

// storageNode returns a node of Longhorn with the default disk.
func storageNode(name string) string {
	return longhornNodeWith(name, "allowScheduling: true, disks: {default: {allowScheduling: true}}")
}

func longhornNodeWith(name, spec string) string {
	return fmt.Sprintf(`apiVersion: longhorn.io/v1beta2, kind: Node, metadata: {name: %s}, spec: {%s}`, name, spec)
}

// replicaIn returns a replica of pvc-1 in a state.
func replicaIn(state, spec string) string {
	return fmt.Sprintf(`apiVersion: longhorn.io/v1beta2, kind: Replica, spec: {volumeName: pvc-1, %s}, status: {currentState: %s}`, spec, state)
}

func runningReplica(node string) string {
	return replicaIn("running", "healthyAt: then, nodeID: "+node)
}

func drainPolicy(value string) string {
	return `apiVersion: longhorn.io/v1beta2, kind: Setting, metadata: {name: node-drain-policy}, value: ` + value
}

func TestI27AVolumeWithAReplicaOnEachStorageNodeLacksNothing(t *testing.T) {
	t.Parallel()
	degraded := volume("3", "attached", "degraded")
	tagged := func(selector string) string { return strings.Replace(degraded, "spec: {", "spec: {"+selector+", ", 1) }
	first := []string{storageNode("w-1"), runningReplica("w-1"), replicaIn("stopped", `nodeID: ""`)}
	second := []string{storageNode("w-2"), runningReplica("w-2")}

	for name, tt := range map[string]struct {
		objects []string
		missing int
	}{
		"one node":                     {[]string{degraded}, 0},
		"two nodes":                    {append(second, degraded), 0},
		"two nodes, and it attaches":   {append(second, volume("3", "attaching", "unknown")), 0},
		"a third node has no disk":     {append(second, degraded, longhornNodeWith("w-3", "allowScheduling: true")), 0},
		"a third node takes nothing":   {append(second, degraded, longhornNodeWith("w-3", "disks: {d: {allowScheduling: true}}")), 0},
		"a third node lacks its tag":   {append(second, tagged("nodeSelector: [ssd]"), storageNode("w-3")), 0},
		"a third disk lacks its tag":   {append(second, tagged("diskSelector: [ssd]"), storageNode("w-3")), 0},
		"a third node lacks a replica": {append(second, degraded, storageNode("w-3")), 1},
		"a third node has the tags": {append(second, tagged("nodeSelector: [a], diskSelector: [b]"),
			longhornNodeWith("w-3", "allowScheduling: true, tags: [a], disks: {d: {allowScheduling: true, tags: [b, c]}}")), 1},
		"the engine is lost":              {append(second, volume("3", "attached", "unknown")), 1},
		"the second replica has failed":   {[]string{degraded, storageNode("w-2"), failedReplica}, 2},
		"the second replica is rebuilt":   {[]string{degraded, storageNode("w-2"), replicaIn("running", "nodeID: w-2")}, 2},
		"the second replica is deleted":   {[]string{degraded, storageNode("w-2")}, 2},
		"the second replica does not run": {[]string{degraded, storageNode("w-2"), replicaIn("unknown", "healthyAt: then, nodeID: w-2")}, 1},
		"the second node has been closed": {[]string{degraded, longhornNodeWith("w-2", ""), failedReplica}, 2},
		"both replicas share a node":      {[]string{degraded, storageNode("w-2"), runningReplica("w-1")}, 1},
	} {
		now := operators.ReadStorage(t.Context(), with(slices.Concat(first, tt.objects)...), nil)
		if got := now.CountMissing(); got != tt.missing {
			t.Errorf("%s: want %d missing in %+v", name, tt.missing, now)
		}
	}
}

func TestI14UnknownNodesOfLonghornAreNoShortage(t *testing.T) {
	t.Parallel()
	c := with(volume("3", "attached", "degraded"), runningReplica("w-1"), runningReplica("w-2"))

	if now := operators.ReadStorage(t.Context(), c, nil); now.CountMissing() != 1 {
		t.Errorf("the storage is %+v", now)
	}
}

func TestALastReplicaOnlyLetsItsNodeGoIfItStopsInTheDrain(t *testing.T) {
	t.Parallel()
	const (
		lenient = "allow-if-replica-is-stopped"
		used    = `apiVersion: longhorn.io/v1beta2, kind: Volume, metadata: {name: pvc-1}, spec: {numberOfReplicas: 1},
			status: {state: attached, kubernetesStatus: {namespace: shop, workloadsStatus: [{podName: db}]}}`
	)
	manager := podOf("longhorn.io/v1beta2", "InstanceManager", corev1.RestartPolicyNever)
	user := func(spec string) string {
		return `apiVersion: v1, kind: Pod, metadata: {name: db}, spec: {` + spec + `}`
	}

	for name, tt := range map[string]struct {
		objects []string
		stops   bool
	}{
		"detached":                       {[]string{volume("1", "detached", "unknown")}, true},
		"its pod cannot leave":           {[]string{used, user("nodeName: w-1, nodeSelector: {only: here}")}, true},
		"its pod has ended":              {[]string{used, user("nodeName: w-2") + ", status: {phase: Succeeded}"}, true},
		"its pod moves":                  {[]string{used, user("nodeName: w-1")}, false},
		"its pod runs elsewhere":         {[]string{used, user("nodeName: w-2")}, false},
		"its pod is bound to elsewhere":  {[]string{used, user("nodeName: w-2, nodeSelector: {only: there}")}, false},
		"the only node has three wanted": {[]string{volume("3", "attached", "degraded"), storageNode("w-1")}, true},
	} {
		objects := append([]string{runningReplica("w-1")}, tt.objects...)

		strict := operators.NewEvictions(with(objects...)).Judge(t.Context(), manager).Never
		if strict == "" || strings.Contains(strict, lenient) != tt.stops {
			t.Errorf("%s: by default, the refusal is %q", name, strict)
		}

		advised := operators.NewEvictions(with(append(objects, drainPolicy(lenient))...)).Judge(t.Context(), manager).Never
		if (advised == "") != tt.stops {
			t.Errorf("%s: with %s, the refusal is %q", name, lenient, advised)
		}
	}
}

func TestLonghornsEvictionIsAMigrationWhileAReplicaIsCopied(t *testing.T) {
	t.Parallel()
	manager := podOf("longhorn.io/v1beta2", "InstanceManager", corev1.RestartPolicyNever)
	leaving := replicaIn("running", "nodeID: w-1, healthyAt: then, evictionRequested: true")
	target := replicaIn("running", "nodeID: w-2")

	for name, tt := range map[string]struct {
		replicas       []string
		runs, isWanted bool
	}{
		"it is copied":           {[]string{leaving, target}, true, true},
		"no node takes the copy": {[]string{leaving, replicaIn("stopped", `nodeID: ""`)}, false, true},
		"the copy has failed":    {[]string{leaving, replicaIn("running", "nodeID: w-2, failedAt: now")}, false, true},
		"an ordinary rebuild":    {[]string{runningReplica("w-1"), target}, false, false},
		"it leaves another node": {[]string{strings.Replace(leaving, "w-1", "w-3", 1), target}, false, false},
	} {
		c := with(append(tt.replicas, volume("1", "attached", "healthy"), drainPolicy("block-for-eviction"))...)
		migration := operators.FindMigration(t.Context(), c, manager)
		eviction := operators.NewEvictions(c).Judge(t.Context(), manager)

		if (migration.Left == 1) != tt.runs || strings.Contains(eviction.Setback, "pvc-1") != tt.isWanted || eviction.Never != "" {
			t.Errorf("%s: %+v, %+v", name, migration, eviction)
		}
	}
}
