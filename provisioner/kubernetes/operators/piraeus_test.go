package operators_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
)

// drbd returns a replica of pvc-1. Each connection has the form PEER=STATE. A Diskless one is a tiebreaker.
func drbd(node, disk string, connections ...string) string {
	entries := make([]string, 0, len(connections))
	for _, connection := range connections {
		peer, state, _ := strings.Cut(connection, "=")
		entries = append(entries, fmt.Sprintf(`%q: {"connected": %t, "message": %q}`, peer, state == "Connected", state))
	}

	flags := ""
	if disk == "Diskless" {
		flags = `"DISKLESS", "TIE_BREAKER"`
	}

	return fmt.Sprintf(`{"name": "pvc-1", "node_name": %q, "flags": [%s], "volumes": [{"state": {"disk_state": %q}}],
		"layer_object": {"type": "DRBD", "drbd": {"connections": {%s}}}}`, node, flags, disk, strings.Join(entries, ","))
}

func linstorOf(replicas ...string) cluster {
	c := linstorWith("")
	c.answer = "[" + strings.Join(replicas, ",") + "]"

	return c
}

func TestI27ADRBDReplicaOnlyCountsWhileItIsConnectedToTheOthersWithData(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		cluster cluster
		faults  int
	}{
		"connected":      {linstorOf(drbd("a", "UpToDate", "b=Connected"), drbd("b", "UpToDate", "a=Connected")), 0},
		"one replica":    {linstorOf(drbd("a", "UpToDate")), 0},
		"a split brain":  {linstorOf(drbd("a", "UpToDate", "b=StandAlone"), drbd("b", "UpToDate", "a=StandAlone")), 1},
		"one side knows": {linstorOf(drbd("a", "UpToDate", "b=Connected"), drbd("b", "UpToDate", "a=Connecting")), 1},
		"no report yet":  {linstorOf(drbd("a", "UpToDate"), drbd("b", "UpToDate")), 1},
		"a peer is away": {linstorOf(drbd("a", "UpToDate", "b=Connecting"), drbd("b", "")), 1},
		"a tiebreaker is away": {linstorOf(
			drbd("a", "UpToDate", "b=Connected", "c=Connecting"),
			drbd("b", "UpToDate", "a=Connected", "c=Connecting"),
			drbd("c", "Diskless"),
		), 0},
		"other hostnames": {linstorOf(drbd("a", "UpToDate", "b.lan=Connected"), drbd("b", "UpToDate", "a.lan=Connected")), 0},
		"other hostnames, and only the tiebreaker is reached": {linstorOf(
			drbd("a", "UpToDate", "b.lan=StandAlone", "c.lan=Connected"),
			drbd("b", "UpToDate", "a.lan=StandAlone", "c.lan=Connected"),
			drbd("c", "Diskless", "a.lan=Connected", "b.lan=Connected"),
		), 1},
	} {
		if now := operators.ReadStorage(t.Context(), tt.cluster, nil); len(now.Faults) != tt.faults {
			t.Errorf("%s: want %d faults in %+v", name, tt.faults, now)
		}
	}
}

func TestI27AnAcceptedSplitBrainCoversNoOtherReplica(t *testing.T) {
	t.Parallel()
	withSecond := func(disk, link string) cluster {
		return linstorOf(
			drbd("a", "UpToDate", "b="+link, "c=Connecting"),
			drbd("b", disk, "a="+link, "c=Connecting"),
			drbd("c", "UpToDate", "a=StandAlone", "b=StandAlone"),
		)
	}
	accepted := operators.ReadStorage(t.Context(), withSecond("UpToDate", "Connected"), nil).Extents()

	for _, tt := range []struct {
		disk, link string
		faults     int
	}{{"UpToDate", "Connecting", 1}, {"Outdated", "Connected", 1}, {"UpToDate", "Connected", 0}} {
		now := operators.ReadStorage(t.Context(), withSecond(tt.disk, tt.link), nil).Without(accepted)
		if len(now.Faults) != tt.faults {
			t.Errorf("%s and %s: want %d faults in %+v", tt.disk, tt.link, tt.faults, now)
		}
	}
}
