package operators

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

const piraeusGroup = "piraeus.io"

// linstorCluster follows piraeus-operator, api/v1/linstorcluster_types.go.
type linstorCluster struct {
	Spec struct {
		APITLS             *struct{} `json:"apiTLS"`
		ExternalController *struct{} `json:"externalController"`
	} `json:"spec"`
}

// linstorResource is one replica in /v1/view/resources of LINSTOR's REST API.
type linstorResource struct {
	Name    string   `json:"name"`
	Node    string   `json:"node_name"`
	Flags   []string `json:"flags"`
	Volumes []struct {
		State struct {
			DiskState string `json:"disk_state"`
		} `json:"state"`
	} `json:"volumes"`
	Layer struct {
		Type string `json:"type"`
		DRBD struct {
			// Connections are by the hostname of the peer.
			Connections map[string]drbdConnection `json:"connections"`
		} `json:"drbd"`
	} `json:"layer_object"`
}

type drbdConnection struct {
	Connected bool   `json:"connected"`
	Message   string `json:"message"`
}

func readLinstorFaults(ctx context.Context, c Cluster) ([]workloads.Fault, error) {
	replicas, err := readLinstorResources(ctx, c)

	return append(findOutdated(replicas), findDisconnected(replicas)...), err
}

// readLinstorResources asks the LINSTOR controller, because no Kubernetes object has the state of DRBD.
func readLinstorResources(ctx context.Context, c Cluster) ([]linstorResource, error) {
	clusters, err := list[linstorCluster](ctx, c, Query{Group: piraeusGroup, Kind: "LinstorCluster"})
	switch {
	case err != nil:
		return nil, err
	case len(clusters) == 0:
		return nil, errNoData
	case clusters[0].Spec.APITLS != nil:
		return nil, uncheckedError("with apiTLS, its API needs a client certificate")
	case clusters[0].Spec.ExternalController != nil:
		return nil, uncheckedError("its controller is outside the cluster")
	}

	services, err := list[corev1.Service](ctx, c, Query{Kind: "Service"})
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(services, func(s corev1.Service) bool { return s.Name == "linstor-controller" })
	if i < 0 {
		return nil, errors.New("there is no Service linstor-controller")
	}

	body, err := c.GetFromService(ctx, services[i].Namespace, "linstor-controller:3370", "/v1/view/resources")
	if err != nil {
		return nil, err
	}
	var replicas []linstorResource
	if err := json.Unmarshal(body, &replicas); err != nil {
		return nil, fmt.Errorf("read LINSTOR's resources: %w", err)
	}

	return replicas, nil
}

// findOutdated returns a fault for each replica that is not current. A resource may thus only lack the one that it lacked before.
func findOutdated(replicas []linstorResource) []workloads.Fault {
	replicated := map[string]int{}
	for _, r := range replicas {
		replicated[r.Name]++
	}

	faults := map[string]workloads.Fault{}
	for _, r := range replicas {
		if state := r.findBadState(); state != "" && replicated[r.Name] > 1 {
			key := "LINSTOR resource " + r.Name + " on " + r.Node
			faults[key] = workloads.Fault{Key: key, Missing: 1, Text: "Piraeus' " + key + " is " + state}
		}
	}

	sorted := make([]workloads.Fault, 0, len(faults))
	for _, key := range slices.Sorted(maps.Keys(faults)) {
		sorted = append(sorted, faults[key])
	}

	return sorted
}

// findDisconnected returns a fault for each two replicas that are UpToDate, but not connected. Without fencing, that state
// only describes the local disk (disk_state_from_md in DRBD's drbd_state.c), so either may lack the other's writes.
// A fault is of the pair, so that accepting one replica that is cut off accepts nothing about the others.
func findDisconnected(replicas []linstorResource) []workloads.Fault {
	var faults []workloads.Fault
	earlier := map[string][]linstorResource{}
	for _, r := range replicas {
		if r.Layer.Type != "DRBD" || r.hasNoData() || r.findBadState() != "" {
			continue
		}

		for _, peer := range earlier[r.Name] {
			if state := cmp.Or(r.findBadConnection(peer), peer.findBadConnection(r)); state != "" {
				key := fmt.Sprintf("LINSTOR resource %s between %s and %s", r.Name, min(r.Node, peer.Node), max(r.Node, peer.Node))
				faults = append(faults, workloads.Fault{Key: key, Missing: 1, Text: "the connection of Piraeus' " + key + " is " + state})
			}
		}
		earlier[r.Name] = append(earlier[r.Name], r)
	}

	slices.SortFunc(faults, func(a, b workloads.Fault) int { return cmp.Compare(a.Key, b.Key) })

	return faults
}

// findBadConnection returns "" if the replica says that it is connected to a peer.
func (r linstorResource) findBadConnection(peer linstorResource) string {
	connections := r.Layer.DRBD.Connections
	if len(connections) == 0 {
		return "in an unknown state"
	}

	// A hostname may differ from the name of its node. Any of the connections may then be the peer's.
	candidates := slices.Sorted(maps.Keys(connections))
	if slices.Contains(candidates, peer.Node) {
		candidates = []string{peer.Node}
	}

	for _, host := range candidates {
		if connection := connections[host]; !connection.Connected {
			return cmp.Or(connection.Message, "down")
		}
	}

	return ""
}

// hasNoData is true for a replica that is meant to have none.
func (r linstorResource) hasNoData() bool {
	return slices.ContainsFunc(r.Flags, func(flag string) bool {
		return slices.Contains([]string{"DISKLESS", "DRBD_DISKLESS", "TIE_BREAKER", "DELETE", "INACTIVE"}, flag)
	})
}

// findBadState returns "" for a replica whose own disk is current, or that is meant to have no data.
func (r linstorResource) findBadState() string {
	if r.hasNoData() {
		return ""
	}

	for _, volume := range r.Volumes {
		switch state := volume.State.DiskState; state {
		case "UpToDate", "Created": // the latter is that of a volume without DRBD
		case "": // its satellite is offline
			return "in an unknown state"
		default:
			return state
		}
	}

	return ""
}
