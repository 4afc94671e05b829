package taloslab

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"strings"
	"sync"
	"text/template"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/talos-provision/provision/internal/clock"
)

// The Services that the clients ask. Their pods have the same name in the label k8s-app.
const (
	// Deployment has two replicas.
	Deployment = "web"
	// StatefulSet has a pod on each worker, which a local volume ties there.
	StatefulSet = "db"
	// DaemonSet runs on the workers.
	DaemonSet = "agent"
	// DNS is Talos' own CoreDNS.
	DNS = "kube-dns"
)

// trafficFolder is a node's local volume, and has the log of its client.
const trafficFolder = "/var/lib/traffic"

//go:embed traffic.yaml
var trafficManifest string

// Traffic is three applications in the namespace traffic, with a client on the first control plane and one on the last worker.
type Traffic struct {
	cluster          *Cluster
	api              *rest.RESTClient
	workers, clients []*Node
}

// Availability is how a Service has fared during a measurement.
type Availability struct {
	Requests, Failed int
	// NoMajority is for how long at most half of its pods were Ready, and NoPod for how long none was.
	NoMajority, NoPod time.Duration
}

// StartTraffic starts applications that are Ready after startDelay, and have no disruption budgets. It needs RunWithServices.
// A further call replaces them and the pods of CoreDNS, so that a measurement does not depend on where the last one has left them.
func (c *Cluster) StartTraffic(startDelay time.Duration) *Traffic {
	c.lab.t.Helper()
	t := &Traffic{
		cluster: c, api: c.lab.Kubernetes(c.Kubeconfig),
		workers: c.Nodes[c.ControlPlanes:], clients: c.clients(),
	}
	values := struct {
		Image, Folder    string
		StartDelay       time.Duration
		Services         []string
		Workers, Clients []*Node
	}{AppImage, trafficFolder, startDelay, []string{Deployment, StatefulSet, DaemonSet}, t.workers, t.clients}
	c.writeManifest("traffic.yaml", trafficManifest, values)
	c.resetProxyBackoff()
	c.Kubectl("-n kube-system delete pods --wait=false -l k8s-app=" + DNS)
	c.Kubectl("-n traffic delete pdb,deployments,statefulsets,daemonsets,pods --all")
	c.Kubectl("-n traffic apply -f traffic.yaml")
	t.AwaitReady()
	return t
}

// clients returns the first control plane and the last worker. A rollout leaves one of them running.
func (c *Cluster) clients() []*Node {
	return []*Node{c.Nodes[0], c.Nodes[len(c.Nodes)-1]}
}

// writeManifest fills a Go template, and saves it in the cluster's folder.
func (c *Cluster) writeManifest(file, text string, values any) {
	c.lab.t.Helper()
	var manifest strings.Builder
	c.lab.check(template.Must(template.New(file).Parse(text)).Execute(&manifest, values))
	c.lab.WriteFile(c.Name+"/"+file, manifest.String())
}

// resetProxyBackoff makes the next reboot of a node like its first. Each shutdown fails pods of kube-proxy, and the DaemonSet
// controller waits ever longer before it replaces one, until the DaemonSet has a new generation.
func (c *Cluster) resetProxyBackoff() {
	c.lab.t.Helper()
	c.Kubectl("-n kube-system rollout restart daemonset/kube-proxy")
	c.Kubectl("-n kube-system rollout status daemonset/kube-proxy")
}

// Kubectl runs kubectl as the cluster's administrator.
func (c *Cluster) Kubectl(args string) string {
	c.lab.t.Helper()
	return c.Type("kubectl --kubeconfig kubeconfig "+args, StartTimeout)
}

// AddBudgets lets each application lose one pod at a time.
func (t *Traffic) AddBudgets() {
	for service, replicas := range t.replicas() {
		if service != DNS {
			t.cluster.Kubectl(fmt.Sprintf("-n traffic create pdb %s --selector k8s-app=%[1]s --min-available %d", service, replicas-1))
		}
	}
}

// BreakStatefulSet lets its running pods go on, and makes each new one crash, as after an upgrade that loses a driver.
func (t *Traffic) BreakStatefulSet() {
	for _, n := range t.workers {
		t.cluster.lab.check(os.WriteFile(n.disk()+trafficFolder+"/broken", nil, 0o644))
	}
}

func (t *Traffic) replicas() map[string]int {
	return map[string]int{Deployment: 2, StatefulSet: len(t.workers), DaemonSet: len(t.workers), DNS: 2}
}

// AwaitReady waits until all pods are Ready, and each client has reached each Service since then.
func (t *Traffic) AwaitReady() {
	const limit = 5 * time.Minute
	l := t.cluster.lab
	l.t.Helper()
	l.Await(limit, func(ctx context.Context) error {
		ready, err := t.countReady(ctx)
		if err != nil {
			return err
		}
		for service, want := range t.replicas() {
			if ready[service] != want {
				return fmt.Errorf("%s has %d Ready pods, want %d", service, ready[service], want)
			}
		}
		return nil
	})
	for _, n := range t.clients {
		old := len(n.readRequests())
		l.Await(limit, func(context.Context) error {
			for service := range t.replicas() {
				if !strings.Contains(n.readRequests()[old:], service+" ok\n") {
					return fmt.Errorf("the client on %s does not reach %s", n.Name, service)
				}
			}
			return nil
		})
	}
}

// Measure returns the availability of each Service while action runs.
func (t *Traffic) Measure(action func()) map[string]*Availability {
	results := map[string]*Availability{Deployment: {}, StatefulSet: {}, DaemonSet: {}, DNS: {}}
	old := map[*Node]int{}
	for _, n := range t.clients {
		old[n] = len(n.readRequests())
	}
	ctx, cancel := context.WithCancel(t.cluster.lab.t.Context())
	var sampling sync.WaitGroup
	defer sampling.Wait()
	defer cancel()
	sampling.Go(func() { t.samplePods(ctx, results) })
	action()
	for _, n := range t.clients {
		for line := range strings.Lines(n.readRequests()[old[n]:]) {
			service, result, _ := strings.Cut(line, " ")
			results[service].Requests++
			if result != "ok\n" {
				results[service].Failed++
				t.cluster.lab.t.Logf("failed request from %s: %s", n.Name, line)
			}
		}
	}
	return results
}

// samplePods adds up the times without enough Ready pods, until ctx ends.
func (t *Traffic) samplePods(ctx context.Context, results map[string]*Availability) {
	last := time.Now()
	for clock.Sleep(ctx, 500*time.Millisecond) == nil {
		ready, err := t.countReady(ctx)
		if err != nil {
			continue // the next sample stands for this time too
		}
		elapsed := time.Since(last)
		last = last.Add(elapsed)
		for service, replicas := range t.replicas() {
			if ready[service] <= replicas/2 {
				results[service].NoMajority += elapsed
			}
			if ready[service] == 0 {
				results[service].NoPod += elapsed
			}
		}
	}
}

// countReady returns the number of Ready pods by Service. As for its endpoints, a terminating pod does not count.
func (t *Traffic) countReady(ctx context.Context) (map[string]int, error) {
	var pods corev1.PodList
	selector := fmt.Sprintf("k8s-app in (%s, %s, %s, %s)", Deployment, StatefulSet, DaemonSet, DNS)
	err := t.api.Get().Resource("pods").Param("labelSelector", selector).Do(ctx).Into(&pods)
	ready := map[string]int{}
	for _, pod := range pods.Items {
		if PodReady(pod) && pod.DeletionTimestamp == nil {
			ready[pod.Labels["k8s-app"]]++
		}
	}
	return ready, err
}

func (n *Node) readRequests() string { return n.readLog("requests") }

// readLog returns the complete lines in a log of the node's clients.
func (n *Node) readLog(name string) string {
	data, _ := os.ReadFile(n.disk() + trafficFolder + "/" + name) // the client may not have started
	text := string(data)
	return text[:strings.LastIndexByte(text, '\n')+1]
}
