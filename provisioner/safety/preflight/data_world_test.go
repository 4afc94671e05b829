package preflight_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file has the kinds of data. Each says where it really lies, and what Talos and Kubernetes show of it.

const (
	systemDisk = "/dev/sda"
	dataDisk   = "/dev/sdb"
	dataLink   = "/dev/disk/by-id/wwn-0x5000c500"
	claimName  = "shop/orders"
)

var workers = []string{"w-1", "w-2", "w-3", "w-4"}

// dataKind is one piece of data, with a copy on each of its first workers.
type dataKind struct {
	name string
	// disk and copies are the truth. On the system disk, the data is in EPHEMERAL.
	disk   string
	copies int
	// rebuilt means that an operator replaces a lost copy while the other nodes run.
	rebuilt bool
	// known is what an operator calls it. It is empty for data that only has the name of its disk.
	known string
	// parent is the directory or the user volume that has it, which may need a name of its own.
	parent string

	// partition is what Talos finds on the data disk.
	partition talos.Volume
	objects   []string
	linstor   string
}

func foreign(format string) talos.Volume {
	return talos.Volume{Name: format, Kind: talos.ForeignVolume}
}

func listDataKinds() []dataKind {
	userVolume := talos.Volume{Name: "archive", ID: "u-archive", Kind: talos.UserVolume}
	local := func(path string) []string { return []string{localVolume("local: {path: " + path + "}")} }
	byDriver := []string{localVolume("csi: {driver: topolvm.io, volumeHandle: x}")}

	return []dataKind{
		{name: "a user volume", disk: dataDisk, copies: 1, known: "archive", partition: userVolume},
		{name: "a file system of another system", disk: dataDisk, copies: 1, partition: foreign("bluestore")},
		{name: "a directory that no pod uses", disk: systemDisk, copies: 1, known: "/var/dump", parent: "/var/dump"},
		{name: "a pod's hostPath", disk: systemDisk, copies: 1, known: "/var/lib/app", parent: "/var/lib/app", objects: []string{hostPathPod("/var/lib/app/db")}},
		{name: "a claim in EPHEMERAL", disk: systemDisk, copies: 1, known: claimName, parent: "/var/openebs", objects: local("/var/openebs/local/pvc-1")},
		{name: "a claim among the kubelet's files", disk: systemDisk, copies: 1, known: claimName, objects: local("/var/lib/kubelet/volumes/pvc-1")},
		{name: "a claim in a user volume", disk: dataDisk, copies: 1, known: claimName, parent: "archive", partition: userVolume, objects: local("/var/mnt/archive/pvc-1")},
		{name: "a claim on a partition", disk: dataDisk, copies: 1, known: claimName, partition: foreign("xfs"), objects: local(dataDisk + "1")},
		{name: "a claim on a link to a partition", disk: dataDisk, copies: 1, known: claimName, partition: foreign("xfs"), objects: local(dataLink + "-part1")},
		{name: "a claim without a path", disk: dataDisk, copies: 1, known: claimName, partition: foreign("lvm2-pv"), objects: byDriver},
		longhorn("Longhorn with one replica", 1, "attached", "/var/lib/longhorn"),
		longhorn("Longhorn, attached", 3, "attached", "/var/lib/longhorn"),
		longhorn("Longhorn, detached", 3, "detached", "/var/lib/longhorn"),
		longhorn("Longhorn, detached, with a replica outside the job", 4, "detached", "/var/lib/longhorn"),
		longhorn("Longhorn, detached, on data disks", 3, "detached", "/var/mnt/archive"),
		postgres("CloudNativePG with one instance", 1),
		postgres("CloudNativePG with three instances", 3),
		ceph("Rook's OSDs on claims", 3, ""),
		ceph("Rook's OSDs on claims, without replication", 1, "POOL_NO_REDUNDANCY: {message: one}"),
		piraeus("Piraeus", 2, true),
		piraeus("Piraeus after a split brain", 1, false),
	}
}

func localVolume(source string) string {
	return `apiVersion: v1, kind: PersistentVolume, metadata: {name: pvc-1}, status: {phase: Bound},
		spec: {claimRef: {namespace: shop, name: orders}, ` + source + `, nodeAffinity: {required: {nodeSelectorTerms: [
			{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [host-w-1]}]}]}}}`
}

func sharedVolume() string {
	return `apiVersion: v1, kind: PersistentVolume, metadata: {name: pvc-1}, spec: {claimRef: {namespace: shop, name: orders}}, status: {phase: Bound}`
}

func hostPathPod(path string) string {
	return `apiVersion: v1, kind: Pod, metadata: {name: app}, spec: {nodeName: w-1,
		volumes: [{name: data, hostPath: {path: ` + path + `}}, {name: logs, hostPath: {path: /var/log/pods}}],
		containers: [{name: app, volumeMounts: [{name: data, mountPath: /data}, {name: logs, mountPath: /logs}]}]}`
}

func readyPod(node, podLabels string) string {
	return `apiVersion: v1, kind: Pod, metadata: {namespace: shop, name: on-` + node + `, labels: {` + podLabels + `}},
		spec: {nodeName: ` + node + `}, status: {conditions: [{type: Ready, status: "True"}]}`
}

func labelledClaim(claimLabels string) string {
	return `apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: shop, name: orders, labels: {` + claimLabels + `}}`
}

func longhorn(name string, replicas int, state, path string) dataKind {
	kind := dataKind{name: name, disk: systemDisk, copies: replicas, rebuilt: state == "attached" && replicas > 1, known: claimName, parent: path}
	if volume, isMounted := strings.CutPrefix(path, "/var/mnt/"); isMounted {
		kind.disk, kind.parent = dataDisk, volume
		kind.partition = talos.Volume{Name: volume, ID: "u-" + volume, Kind: talos.UserVolume}
	}

	kind.objects = []string{sharedVolume(), `apiVersion: longhorn.io/v1beta2, kind: Volume, metadata: {name: pvc-1}, status: {state: ` + state + `}`}
	for _, node := range workers[:replicas] {
		kind.objects = append(kind.objects, longhornReplica(node, path), longhornNode(node, "True"))
	}

	return kind
}

func longhornReplica(node, path string) string {
	return `apiVersion: longhorn.io/v1beta2, kind: Replica,
		spec: {volumeName: pvc-1, nodeID: ` + node + `, diskID: disk-` + node + `, diskPath: ` + path + `, healthyAt: "2020-01-01T00:00:00Z"}`
}

func longhornNode(node, ready string) string {
	return `apiVersion: longhorn.io/v1beta2, kind: Node, metadata: {name: ` + node + `},
		status: {diskStatus: {default: {diskUUID: disk-` + node + `, conditions: [{type: Ready, status: "` + ready + `"}]}}}`
}

func postgres(name string, instances int) dataKind {
	kind := dataKind{name: name, disk: systemDisk, copies: instances, rebuilt: instances > 1, known: claimName, parent: "/var/openebs"}
	kind.objects = []string{localVolume("local: {path: /var/openebs/local/pvc-1}"), labelledClaim("cnpg.io/cluster: pg")}
	for _, node := range workers[:instances] {
		kind.objects = append(kind.objects, readyPod(node, "cnpg.io/cluster: pg, cnpg.io/podRole: instance"))
	}

	return kind
}

func ceph(name string, copies int, health string) dataKind {
	kind := dataKind{name: name, disk: dataDisk, copies: copies, rebuilt: copies > 1, known: claimName, partition: foreign("lvm2-pv")}
	kind.objects = []string{
		localVolume("local: {path: " + dataDisk + "}"), labelledClaim("ceph.rook.io/DeviceSet: set1"),
		`apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {namespace: shop, name: main},
			status: {ceph: {lastChecked: "2020-01-01T00:00:00Z", details: {` + health + `}}}`,
	}
	for _, node := range workers {
		kind.objects = append(kind.objects, readyPod(node, "app: rook-ceph-osd"))
	}

	return kind
}

func piraeus(name string, copies int, isConnected bool) dataKind {
	replica := func(node, peer string) string {
		return fmt.Sprintf(`{"name": "pvc-1", "node_name": %q, "volumes": [{"state": {"disk_state": "UpToDate"}}],
			"layer_object": {"type": "DRBD", "drbd": {"connections": {%q: {"connected": %t}}}}}`, node, peer, isConnected)
	}

	return dataKind{
		name: name, disk: dataDisk, copies: copies, rebuilt: isConnected, known: claimName, partition: foreign("lvm2-pv"),
		linstor: "[" + replica("w-1", "w-2") + "," + replica("w-2", "w-1") + "]",
		objects: []string{
			sharedVolume(), `apiVersion: piraeus.io/v1, kind: LinstorCluster`,
			`apiVersion: v1, kind: Service, metadata: {namespace: piraeus, name: linstor-controller}`,
		},
	}
}

// listPartitions returns what Talos finds on the disks of a worker.
func (k dataKind) listPartitions() []talos.Volume {
	all := []talos.Volume{
		{Name: "META", ID: "META", Kind: talos.SystemVolume, Disk: systemDisk, Device: systemDisk + "2", Size: 1 << 20},
		{Name: "STATE", ID: "STATE", Kind: talos.SystemVolume, Disk: systemDisk, Device: systemDisk + "3"},
		{Name: "EPHEMERAL", ID: "EPHEMERAL", Kind: talos.SystemVolume, Disk: systemDisk, Device: systemDisk + "4"},
	}
	if p := k.partition; p.Name != "" {
		p.Disk, p.Device = dataDisk, dataDisk+"1"
		all = append(all, p)
	}

	return all
}

// kubeAPI has the objects of a kind of data, and the Nodes.
type kubeAPI struct {
	objects []*unstructured.Unstructured
	linstor string
}

func newKubeAPI(kind dataKind, down ...string) kubeAPI {
	texts := slices.Clone(kind.objects)
	for _, node := range workers {
		texts = append(texts, fmt.Sprintf(`apiVersion: v1, kind: Node, metadata: {name: %s, labels: {kubernetes.io/hostname: host-%[1]s}},
			status: {conditions: [{type: Ready, status: %q}]}`, node, map[bool]string{false: "True", true: "Unknown"}[slices.Contains(down, node)]))
	}

	api := kubeAPI{linstor: kind.linstor}
	for _, text := range texts {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{"+text+"}"), object); err != nil {
			panic(err)
		}
		api.objects = append(api.objects, object)
	}

	return api
}

func (a kubeAPI) List(_ context.Context, q operators.Query, visit func(*unstructured.Unstructured) error) error {
	selector, err := labels.Parse(q.Selector)
	if err != nil {
		return err
	}

	for _, object := range a.objects {
		node, _, _ := unstructured.NestedString(object.Object, "spec", "nodeName")
		isOfKind := object.GroupVersionKind().Group == q.Group && object.GetKind() == q.Kind
		if isOfKind && selector.Matches(labels.Set(object.GetLabels())) && (q.Fields == "" || q.Fields == "spec.nodeName="+node) {
			err = errors.Join(err, visit(object))
		}
	}

	return err
}

func (a kubeAPI) GetFromService(context.Context, string, string, string) ([]byte, error) {
	return []byte(a.linstor), nil
}

func (kubeAPI) ListGroups(context.Context) ([]string, error) { return nil, errors.ErrUnsupported }
func (kubeAPI) CanMove(context.Context, *corev1.Pod) (bool, error) {
	return false, errors.ErrUnsupported
}

func (a kubeAPI) ReadClaims(ctx context.Context) (workloads.Claims, error) {
	return operators.ReadClaims(ctx, a)
}

func (a kubeAPI) ListHostPaths(ctx context.Context, node string) ([]string, error) {
	return operators.ListHostPaths(ctx, a, node)
}

func (a kubeAPI) connect(context.Context) (workloads.ClaimReader, error) { return a, nil }
