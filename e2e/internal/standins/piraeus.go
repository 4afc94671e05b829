package standins

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/labels"
)

// PiraeusNamespace has the objects of Piraeus.
const PiraeusNamespace = "piraeus-datastore"

// PiraeusOptions are the settings for StartPiraeus.
type PiraeusOptions struct {
	// Nodes have a satellite and a replica of the one volume each.
	Nodes []string
	// TieBreaker, if set, is a further node with a satellite, which has the volume without a disk.
	TieBreaker string
}

// Piraeus follows pkg/resources of github.com/piraeusdatastore/piraeus-operator. It has no budgets, and only LINSTOR's API
// shows the state of the data.
type Piraeus struct {
	*Data
	options PiraeusOptions
	// standAlone is the node whose replica refuses all connections, or "".
	standAlone string
}

// These types are a part of controller/src/main/java/com/linbit/linstor/api/rest/v1/serializer in github.com/LINBIT/linstor-server.
// The states are absent while a satellite is offline.
type (
	linstorResource struct {
		Name    string          `json:"name"`
		Node    string          `json:"node_name"`
		Flags   []string        `json:"flags,omitempty"`
		Layer   linstorLayer    `json:"layer_object"`
		State   *linstorUse     `json:"state,omitempty"`
		Volumes []linstorVolume `json:"volumes"`
	}
	linstorLayer struct {
		Type string      `json:"type"`
		DRBD linstorDRBD `json:"drbd"`
	}
	linstorDRBD struct {
		Connections map[string]linstorConnection `json:"connections,omitempty"`
	}
	linstorConnection struct {
		Connected bool   `json:"connected"`
		Message   string `json:"message"`
	}
	linstorUse struct {
		InUse bool `json:"in_use"`
	}
	linstorVolume struct {
		Number   int          `json:"volume_number"`
		Provider string       `json:"provider_kind"`
		State    *linstorDisk `json:"state,omitempty"`
	}
	linstorDisk struct {
		State string `json:"disk_state"`
	}
)

// StartPiraeus needs Options.ServiceProxy. It returns when the volume is up to date.
func (c *Cluster) StartPiraeus(t testing.TB, o PiraeusOptions) *Piraeus {
	t.Helper()
	p := &Piraeus{Data: c.newData(o.Nodes), options: o}
	satellites := o.listSatellites()

	api := http.NewServeMux()
	api.HandleFunc("GET /v1/view/resources", p.serveResources)
	c.change(func() { c.linstor = api })

	c.run(t, &operator{namespace: PiraeusNamespace, manifest: loadManifest(t, "piraeus.yaml"), state: satellites, step: p.step})
	c.addDriver(t, "linstor.csi.linbit.com")
	c.AwaitReady(t, PiraeusNamespace, len(satellites)+1)

	const path = "/api/v1/namespaces/" + PiraeusNamespace + "/services/linstor-controller:3370/proxy/v1/view/resources"
	poll(t, "the API of LINSTOR", func(ctx context.Context) error {
		return c.api.Client.CoreV1().RESTClient().Get().AbsPath(path).Do(ctx).Error()
	})
	c.await(t, "the volume of Piraeus", func(view) bool { return p.isWatched })

	return p
}

func (o PiraeusOptions) listSatellites() []string {
	if o.TieBreaker == "" {
		return o.Nodes
	}

	return append(slices.Clone(o.Nodes), o.TieBreaker)
}

// SplitBrain leaves the replica of a node StandAlone for good. It gets no more writes, and its disk stays UpToDate.
func (p *Piraeus) SplitBrain(node string) {
	p.cluster.change(func() { p.standAlone = node })
	p.Lose(node)
}

func (p *Piraeus) step(_ context.Context, v view) {
	p.observe(v.now, func(node string) string { return identifySatellite(v, node) })
}

func identifySatellite(v view, node string) string {
	return v.identifyProcess(v.findServing(PiraeusNamespace, labels.Set{"piraeus.io/linstor-satellite": node}))
}

func (p *Piraeus) serveResources(w http.ResponseWriter, _ *http.Request) {
	var resources []linstorResource
	for _, r := range p.replicas {
		resources = append(resources, p.describeResource(r.Node, p.describeDisk(r)))
	}

	if node := p.options.TieBreaker; node != "" {
		resource := p.describeResource(node, "Diskless")
		resource.Flags = []string{"DISKLESS", "DRBD_DISKLESS", "TIE_BREAKER"}
		resource.Volumes[0].Provider = "DISKLESS"
		resources = append(resources, resource)
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(resources)
}

func (p *Piraeus) describeResource(node, disk string) linstorResource {
	resource := linstorResource{Name: "pvc-drbd", Node: node, Layer: linstorLayer{Type: "DRBD"}, Volumes: []linstorVolume{{Provider: "LVM_THIN"}}}
	if identifySatellite(p.cluster.view, node) != "" {
		resource.State = &linstorUse{InUse: node == p.options.Nodes[0]}
		resource.Volumes[0].State = &linstorDisk{State: disk}
		resource.Layer.DRBD.Connections = p.describeConnections(node)
	}

	return resource
}

// describeConnections follows apiToResource in Json.java.
func (p *Piraeus) describeConnections(node string) map[string]linstorConnection {
	connections := map[string]linstorConnection{}
	for _, peer := range p.options.listSatellites() {
		switch {
		case peer == node:
		case node == p.standAlone:
			connections[peer] = linstorConnection{Message: "StandAlone"}
		case p.isCutOff(node), p.isCutOff(peer):
			connections[peer] = linstorConnection{Message: "Connecting"}
		default:
			connections[peer] = linstorConnection{Connected: true, Message: "Connected"}
		}
	}

	return connections
}

// isCutOff is also true for the first tenth of a recovery, in which a replica has not met its peers yet.
func (p *Piraeus) isCutOff(node string) bool {
	r := p.findReplica(node)
	isConnecting := r != nil && !r.isLost && r.Progress < 0.1

	return isConnecting || node == p.standAlone || identifySatellite(p.cluster.view, node) == ""
}

// describeDisk follows layer/drbd/drbdstate/DrbdVolume.java. DRBD detaches a disk that has failed. Without fencing, a disk is
// UpToDate until a peer shows that it is not (disk_state_from_md in drbd/drbd_state.c of github.com/LINBIT/drbd).
func (p *Piraeus) describeDisk(r *replica) string {
	switch {
	case p.isCutOff(r.Node):
		return "UpToDate"
	case r.isLost:
		return "Diskless"
	case r.IsCurrent():
		return "UpToDate"
	case r.Progress < 0.2:
		return "Outdated"
	default:
		return fmt.Sprintf("SyncTarget(%.2f%%)", 100*r.Progress)
	}
}
