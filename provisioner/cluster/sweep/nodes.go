package sweep

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// reconnectAfter is the number of failed lists between two kubeconfigs.
const reconnectAfter = 10

// ReadNodes lists the Nodes, and gives each member its own.
func (c *Cluster) ReadNodes(ctx context.Context) {
	list := c.ListNodes
	if list == nil {
		list = c.listWithKubeconfig
	}

	c.Nodes, c.NodesErr = list(ctx)
	if c.Listed = c.NodesErr == nil; !c.Listed {
		c.Nodes = nil
	}

	c.matchNodes()
}

func (c *Cluster) listWithKubeconfig(ctx context.Context) ([]workloads.KubernetesNode, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*c.Timeout)
	defer cancel()

	if c.Listed && c.EndpointErr != nil {
		c.API = nil // it bypasses the endpoint, which may have been repaired or replaced since
	}
	c.EndpointErr = nil

	if err := c.Connect(ctx); err != nil {
		return nil, err
	}

	nodes, err := c.API.Nodes(ctx)
	if err == nil {
		c.failures = 0

		return nodes, nil
	}

	if !errors.Is(err, kubernetes.ErrUnauthorized) && !errors.Is(err, kubernetes.ErrForbidden) { // those come from an API server
		c.EndpointErr = err
	}

	// While its CA is rotated, one control plane may hand out a kubeconfig that another one rejects.
	isOutdated := errors.Is(err, kubernetes.ErrUnauthorized) || errors.Is(err, kubernetes.ErrWrongAuthority)
	if c.failures++; isOutdated || c.failures%reconnectAfter == 1 {
		c.API = nil // the endpoint may have moved, or the certificate has expired
	}

	return nil, err
}

// Connect sets API, unless an earlier sweep has. The members must have been asked.
func (c *Cluster) Connect(ctx context.Context) error {
	if c.API != nil {
		return nil
	}

	var issuers []Issuer
	for _, m := range c.listServing() {
		issuers = append(issuers, Issuer{Host: m.Host, Directory: m.Directory})
	}

	kubeconfig, issuer, err := FetchKubeconfig(ctx, append(issuers, c.Outsiders...))
	if err == nil {
		err = kubernetes.SelfContained(kubeconfig)
	}
	if err == nil {
		c.API, err = kubernetes.Connect(kubeconfig, 2*c.Timeout)
	}
	if err == nil {
		c.Endpoint, c.issuer = c.API.Endpoint(), issuer
		c.kubeconfig = kubeconfig
	}

	return err
}

// matchNodes gives no Node to two members. One that answers names its own. That of any other has its address, or else its name.
func (c *Cluster) matchNodes() {
	byName, byAddress := map[string]int{}, map[string][]int{}
	byHostname := map[string][]int{}

	for i, node := range c.Nodes {
		hostname, _, _ := strings.Cut(node.Name, ".")
		byName[node.Name] = i
		byHostname[hostname] = append(byHostname[hostname], i)

		for _, address := range node.Addresses {
			byAddress[address] = append(byAddress[address], i)
		}
	}

	isTaken := make([]bool, len(c.Nodes))
	take := func(m *Member, candidates ...int) {
		at := slices.IndexFunc(candidates, func(i int) bool { return !isTaken[i] })
		if m.Object == nil && at >= 0 {
			m.Object, isTaken[candidates[at]] = &c.Nodes[candidates[at]], true
		}
	}
	takeNamed := func(m *Member, name string) {
		if i, found := byName[name]; found {
			take(m, i)
		}
	}

	var unnamed []*Member

	for _, m := range c.Members {
		if m.Object = nil; m.Answers() && m.Running.Kubernetes.Name != "" {
			takeNamed(m, m.Running.Kubernetes.Name)
		} else {
			unnamed = append(unnamed, m)
		}
	}

	for _, m := range unnamed {
		take(m, slices.Concat(byAddress[m.IP], byAddress[m.Host])...)
	}

	for _, m := range unnamed {
		takeNamed(m, m.Name)
		take(m, byHostname[m.Name]...)
	}

	c.Strangers = nil

	for i, node := range c.Nodes {
		if !isTaken[i] {
			c.Strangers = append(c.Strangers, node)
		}
	}
}
