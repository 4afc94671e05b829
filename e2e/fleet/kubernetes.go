package fleet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// kubernetesPort is the port of a cluster's Kubernetes API, at the cluster's own address.
const kubernetesPort = 6443

// kubernetes is the Kubernetes side of one cluster. It has a real API server, and does what
// kubelets and Talos do with it.
type kubernetes struct {
	cluster string
	version string
	fleet   *Fleet
	api     *kubeapi.API
	front   *http.Server
	conns   frontConns
	stop    context.CancelFunc
	work    sync.WaitGroup
	// listeners are those of front.
	listeners []net.Listener
	// told is what the kubelets reported last, by node; report alone uses it.
	told map[string]talosnode.NodeReport
	// written are the newest objects that each node has sent, and labelled the newest that its Node has taken.
	// report alone uses them too.
	written, labelled map[string]*talosnode.Objects
	// rootCA is what report has last published in the namespaces.
	rootCA string
}

// startKubernetes starts an API for each cluster.
func (f *Fleet) startKubernetes(ctx context.Context) error {
	for _, cluster := range f.clusterNames() {
		k, err := f.startAPI(ctx, cluster)
		if k != nil {
			f.kubernetes = append(f.kubernetes, k)
		}
		if err != nil {
			return fmt.Errorf("start Kubernetes of the emulated cluster %s: %w", cluster, err)
		}
	}
	return nil
}

// Kubernetes returns the Kubernetes API of a cluster, or nil if it has none. Tests use it to create
// pods and budgets.
func (f *Fleet) Kubernetes(cluster string) *kubeapi.API {
	for _, k := range f.kubernetes {
		if k.cluster == cluster {
			return k.api
		}
	}
	return nil
}

func (f *Fleet) startAPI(ctx context.Context, cluster string) (*kubernetes, error) {
	dir, err := filepath.Abs(filepath.Join(f.config.Dir, "kubernetes", cluster))
	if err != nil {
		return nil, err
	}
	// The folder may contain data of an earlier fleet, which belongs to another cluster.
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	version, err := kubernetesFor(f.config.TalosVersion)
	if err != nil {
		return nil, err
	}
	k := &kubernetes{cluster: cluster, version: "v" + version, fleet: f, stop: func() {}, told: map[string]talosnode.NodeReport{}}
	k.written, k.labelled = map[string]*talosnode.Objects{}, map[string]*talosnode.Objects{}
	options := kubeapi.Options{Dir: dir, Address: f.kubernetesAddress(cluster).String()}
	if f.config.ConfigureAPIServer {
		if options.MachineConfig, err = k.firstConfig(); err != nil {
			return nil, err
		}
	}
	if k.api, err = kubeapi.Start(ctx, options); err != nil {
		return nil, err
	}
	if err := k.startFront(ctx); err != nil {
		return k, err
	}
	for _, m := range f.machines {
		if m.Cluster == cluster {
			m.kubernetes.Store(k)
		}
	}
	ctx, k.stop = context.WithCancel(ctx)
	k.watchNodes(ctx)
	k.work.Go(func() { k.report(ctx) })
	return k, nil
}

// watchNodes passes the Node objects on to their nodes, as Talos watches them.
func (k *kubernetes) watchNodes(ctx context.Context) {
	see := func(obj any, exists bool) {
		if tombstone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
			obj = tombstone.Obj
		}
		if node, ok := obj.(*corev1.Node); ok {
			k.fleet.clusters.SetNodeObject(k.cluster, node.Name, talosnode.NodeObject{
				Exists: exists, Ready: exists && isReady(node), Unschedulable: node.Spec.Unschedulable,
			})
		}
	}
	k.api.Watch(ctx, &k.work, "nodes", &corev1.Node{}, cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { see(obj, true) },
		UpdateFunc: func(_, obj any) { see(obj, true) },
		DeleteFunc: func(obj any) { see(obj, false) },
	})
}

func isReady(node *corev1.Node) bool {
	for _, c := range node.Status.Conditions {
		if c.Type == corev1.NodeReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

// report does what the kubelets do: they register their nodes and report them as ready. It also
// does what Kubernetes does about a node that is down.
func (k *kubernetes) report(ctx context.Context) {
	poll := time.NewTicker(200 * time.Millisecond) // until the cluster has a node, and after an error
	defer poll.Stop()
	for ctx.Err() == nil {
		changed := k.fleet.clusters.Watch(k.cluster)
		k.fleet.clusters.SetCNI(k.cluster, k.api.HasCNI())
		for _, n := range k.withAbandoned(k.nodes()) {
			if err := k.reportNode(ctx, n); err != nil {
				k.fleet.config.Log.Debug("a node cannot report to Kubernetes", "node", n.Name, "error", err)
			}
		}
		if err := k.publishRootCA(ctx); err != nil {
			k.fleet.config.Log.Debug("the CA of Kubernetes cannot be published", "error", err)
		}
		select {
		case <-changed:
		case <-poll.C:
		case <-ctx.Done():
		}
	}
}

// withAbandoned adds the former names of renamed nodes, whose Node objects get no more heartbeats.
func (k *kubernetes) withAbandoned(nodes []talosnode.NodeReport) []talosnode.NodeReport {
	for name, told := range k.told {
		inUse := slices.ContainsFunc(nodes, func(n talosnode.NodeReport) bool { return n.Name == name })
		if told.Up && !inUse {
			nodes = append(nodes, talosnode.NodeReport{Name: name, Registered: true})
		}
	}
	return nodes
}

// reportNode sends what is new. The manifests come first, so that they exist when the node is Ready.
func (k *kubernetes) reportNode(ctx context.Context, n talosnode.NodeReport) error {
	if !n.Registered {
		return nil
	}
	writes := n.Up && k.written[n.Name] != n.Objects
	if writes {
		if err := k.createManifests(ctx, n.Objects); err != nil {
			return err
		}
	}
	kubelet := n
	kubelet.InKubernetes, kubelet.StaticPods, kubelet.Objects = false, [3]talosnode.StaticPod{}, nil // the kubelet reports none of these
	if k.told[n.Name] != kubelet {
		if err := k.tell(ctx, kubelet); err != nil {
			return err
		}
		k.told[n.Name] = kubelet
	}
	if writes {
		if err := k.labelNode(ctx, n); err != nil {
			return err
		}
		k.written[n.Name] = n.Objects
	}
	return nil
}

func nodeName(n talosnode.NodeReport) string {
	name, _, _ := strings.Cut(strings.ToLower(n.Name), ".")
	return name
}

func (k *kubernetes) nodes() []talosnode.NodeReport { return k.state().Nodes }

func (k *kubernetes) state() talosnode.ClusterReport {
	for _, c := range k.fleet.clusters.Report() {
		if c.Name == k.cluster {
			return c
		}
	}
	return talosnode.ClusterReport{}
}

// tell reports one node.
func (k *kubernetes) tell(ctx context.Context, n talosnode.NodeReport) error {
	name := nodeName(n)
	labels := map[string]string{}
	if n.ControlPlane {
		labels["node-role.kubernetes.io/control-plane"] = ""
	}
	uuid := ""
	for _, m := range k.fleet.machines {
		if m.Name == n.Name { // it may have moved to this cluster
			uuid = m.Hardware.UUID
		}
	}
	if !n.Up {
		// A kubelet registers its node when it starts (kubernetes/kubernetes, pkg/kubelet/kubelet_node_status.go,
		// registerWithAPIServer): a Node object that was deleted does not come back while it is away.
		k.api.StopKubelet(name)
		if err := k.api.SetReady(ctx, name, false); !apierrors.IsNotFound(err) {
			return err
		}
		return nil
	}
	k.api.StartKubelet(name)
	err := k.api.AddNode(ctx, kubeapi.Node{
		Name: name, Address: n.NodeIP, NotReady: !n.Ready, Kubelet: kubeletVersion(n.Runs.Kubelet), SystemUUID: uuid, MachineID: uuid, Labels: labels,
	})
	if err != nil {
		return err
	}
	return k.tellPods(ctx, name, n)
}

// tellPods reports the static pods of a node that are others than it told before.
func (k *kubernetes) tellPods(ctx context.Context, name string, n talosnode.NodeReport) error {
	for i, pod := range n.Runs.Pods {
		if pod.Image == "" || k.told[n.Name].Runs.Pods[i] == pod {
			continue
		}
		err := k.api.SetStaticPod(ctx, kubeapi.StaticPod{
			Node: name, Address: n.NodeIP, Name: pod.Name, Image: pod.Image, NotReady: !pod.Ready(),
			Annotations: map[string]string{
				constants.AnnotationStaticPodConfigVersion:  pod.ConfigVersion,
				constants.AnnotationStaticPodSecretsVersion: pod.SecretsVersion,
			},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// kubeletVersion is what the kubelet of an image reports. The variants have the same binary, and differ in the tools beside it.
func kubeletVersion(image string) string {
	return strings.TrimSuffix(strings.TrimSuffix(tagOf(image), "-fat"), "-slim")
}

// tagOf is the version that an image's name ends in, before any digest.
func tagOf(image string) string {
	name, _, _ := strings.Cut(image, "@")
	return name[strings.LastIndexByte(name, ':')+1:]
}

func (k *kubernetes) close() error {
	k.stop()
	var err error
	if k.front != nil {
		err = k.front.Close()
	}
	k.work.Wait()
	return errors.Join(err, k.api.Stop())
}
