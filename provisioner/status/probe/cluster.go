package probe

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// cluster is the nodes of a cluster in this site, and its Kubernetes API.
type cluster struct {
	name    string
	nodes   []*node
	ledger  ledger // nil until it is loaded
	unsaved bool   // the state has an older ledger
	sawEtcd bool
	// partial means that it also has nodes in other sites.
	partial bool
	etcd    verdict.Etcd
	network verdict.Network
	verdict verdict.Verdict
	// podErrors has verdict.Node.PodErrors by the names of the control planes.
	podErrors map[string][]string

	api      *kubernetes.Cluster
	failures int // lists that have failed in a row
	// listed is the number of Nodes in the last list that succeeded, and hasShrunk means that this sweep has found fewer.
	listed    int
	hasShrunk bool
	// objects are the Nodes by name and by address. It is nil if the last list has failed.
	objects map[string]*kubernetes.Node
}

// listNodes reads all Node objects in one request.
func (c *cluster) listNodes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	c.objects = nil
	c.hasShrunk = false
	if c.api == nil {
		c.api = c.connect(ctx, listTimeout)
	}
	if c.api == nil {
		return
	}
	listed, err := c.api.Readiness(ctx)
	if err != nil { // the verdict tells an outage from an endpoint that this host cannot reach
		// While its CA is rotated, one control plane may hand out a kubeconfig that another one rejects.
		outdated := errors.Is(err, kubernetes.ErrUnauthorized) || errors.Is(err, kubernetes.ErrWrongAuthority)
		if c.failures++; outdated || c.failures%seldom == 1 {
			c.api = nil // the endpoint may have moved, or the certificate has expired
		}
		return
	}
	c.hasShrunk = len(listed) < c.listed
	c.listed = len(listed)
	c.failures, c.objects = 0, make(map[string]*kubernetes.Node, 2*len(listed))
	for i, object := range listed {
		short, _, _ := strings.Cut(object.Name, ".")
		for _, key := range append([]string{short}, object.Addresses...) {
			if c.objects[key] == nil {
				c.objects[key] = &listed[i]
			}
		}
		c.objects[object.Name] = &listed[i]
	}
}

// discoverMembers asks Talos about the silent nodes that neither the state nor Kubernetes knows. An installation refuses a
// machine that is on this list, so it must not be called uninstalled. Discovery forgets it after half an hour, and we do not.
func (c *cluster) discoverMembers(ctx context.Context) {
	if c.objects != nil {
		for _, n := range c.nodes {
			n.discovered = false
		}

		return
	}

	isUnknown := func(n *node) bool { return n.silent() && !n.member() && !n.working }
	witness := slices.IndexFunc(c.nodes, (*node).answers)
	if witness < 0 || !slices.ContainsFunc(c.nodes, isUnknown) {
		return
	}

	members, _ := c.nodes[witness].talos.Members(ctx, c.nodes[witness].host) // without an answer, they stay unknown

	for _, n := range c.nodes {
		if isUnknown(n) {
			n.discovered = observation.IsListed(members, n.Name, n.IP)
		}
	}
}

// connect gets a kubeconfig from a control plane. It returns nil if none gives one.
func (c *cluster) connect(ctx context.Context, timeout time.Duration) *kubernetes.Cluster {
	for _, n := range c.nodes {
		if !n.answers() || !n.controlPlane {
			continue
		}
		kubeconfig, err := n.talos.Kubeconfig(ctx, n.host)
		if err != nil || kubernetes.SelfContained(kubeconfig) != nil {
			continue
		}
		if api, err := kubernetes.Connect(kubeconfig, timeout); err == nil {
			return api
		}
	}
	return nil
}

// object returns the Node of a node, or nil.
func (n *node) object() *kubernetes.Node {
	objects := n.cluster.objects
	if n.answers() {
		return objects[n.vitals.Kubernetes.Name]
	}
	if object := objects[n.Name]; object != nil {
		return object
	}
	return objects[n.IP]
}
