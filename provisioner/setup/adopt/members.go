// Package adopt reads a running cluster, and writes the inventory, the secrets and the patches that
// describe it. It only has calls that change nothing on a node.
package adopt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// ErrRefused means that a person has to decide or to mend something first.
var ErrRefused = errors.New("nothing was written")

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrRefused, fmt.Errorf(format, args...))
}

// Admin is the part of the Talos API that only reads.
type Admin interface {
	Endpoints() []string
	Members(ctx context.Context, host string) ([]talos.ClusterMember, error)
	Inspect(ctx context.Context, host string) talos.Running
	Details(ctx context.Context, host string) (talos.Details, error)
	Platform(ctx context.Context, host string) (talos.Platform, error)
	Links(ctx context.Context, host string) ([]talos.Link, error)
	Configs(ctx context.Context, host string) (active, stored []byte, err error)
	Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error)
	Kubeconfig(ctx context.Context, host string) ([]byte, error)
}

// Reader reads the members of a cluster.
type Reader struct {
	Admin Admin
	// More are addresses of members that the cluster may not list. Skip names members to leave out.
	More, Skip []string
	// Progress gets one line at a time.
	Progress func(line string)
}

// Cluster is what the members of a running cluster have reported.
type Cluster struct {
	// Name is the one in the machine configs.
	Name    string
	members []*member
	notes   []string
}

type member struct {
	talos.Running
	machineconfig.Membership
	platform   talos.Platform
	links      []talos.Link
	config     machineconfig.Config
	kubernetes string
	secureBoot bool
	pending    bool // it has stored another config than it runs
}

const (
	parallel          = 16
	kubernetesTimeout = 10 * time.Second
)

// Read finds and reads all members. It refuses if one of them cannot be read.
func (r Reader) Read(ctx context.Context) (*Cluster, error) {
	c := &Cluster{}
	listed, err := r.list(ctx, c)
	if err != nil {
		return nil, err
	}
	members, failures := r.readAll(ctx, listed)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var unread []error
	for i, m := range members {
		switch {
		case m != nil:
			unread = append(unread, c.add(m, r.Skip))
		case listed[i].required:
			unread = append(unread, fmt.Errorf("%s cannot be read: %w", cmp.Or(listed[i].Hostname, strings.Join(listed[i].Addresses, ", ")), failures[i]))
		case !errors.Is(failures[i], errVirtual):
			c.notes = append(c.notes, fmt.Sprintf("The talosconfig names %s, where no member can be read: %v", listed[i].Addresses[0], failures[i]))
		}
	}
	if err := errors.Join(unread...); err != nil {
		return nil, refuse("%w\nBring each member back, or skip it with --skip NAME", err)
	}
	slices.SortFunc(c.members, func(a, b *member) int { return cmp.Compare(a.Hostname, b.Hostname) })
	return c, nil
}

// hostname matches what is safe as the name of a file.
var hostname = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]*$`)

// add keeps a member, unless it was read at another address.
func (c *Cluster) add(m *member, skip []string) error {
	i := slices.IndexFunc(c.members, func(other *member) bool { return other.Hostname == m.Hostname })
	switch {
	case slices.Contains(skip, m.Hostname):
	case !hostname.MatchString(m.Hostname):
		return fmt.Errorf("the node at %s has the hostname %q, which is not a valid file name", m.Host, m.Hostname)
	case i < 0:
		c.members = append(c.members, m)
	case c.members[i].BootID != m.BootID:
		return fmt.Errorf("the nodes at %s and %s are both named %s, but a cluster's node files need unique names", c.members[i].Host, m.Host, m.Hostname)
	}
	return nil
}

// candidate is a member, or an address that may have one.
type candidate struct {
	talos.ClusterMember
	required bool
}

// list joins the members of discovery, etcd and Kubernetes with the addresses that a person has given.
func (r Reader) list(ctx context.Context, c *Cluster) ([]candidate, error) {
	first, members, err := r.firstControlPlane(ctx)
	if err != nil {
		return nil, err
	}
	c.Name = first.Cluster
	nodes, err := r.kubernetesNodes(ctx, first.Host)
	switch {
	case err != nil && !first.Discovery && len(r.More) == 0:
		return nil, refuse("the workers cannot be listed, because discovery is disabled and Kubernetes does not respond: %w; pass the node addresses with --members", err)
	case err != nil:
		c.notes = append(c.notes, fmt.Sprintf("Kubernetes did not list its nodes, so check that none is missing: %v", err))
	}
	for _, n := range nodes {
		if !slices.ContainsFunc(members, func(m talos.ClusterMember) bool { return m.Hostname == n.Name }) {
			members = append(members, talos.ClusterMember{Hostname: n.Name})
		}
		for i, m := range members {
			if m.Hostname == n.Name { // the kubelet's address is the one that the cluster uses
				members[i].Addresses = slices.Concat(n.Addresses, m.Addresses)
			}
		}
	}
	return r.candidates(members, c), nil
}

func (r Reader) candidates(members []talos.ClusterMember, c *Cluster) (all []candidate) {
	given, known := slices.Concat(r.More, r.Admin.Endpoints()), map[string]bool{}
	for _, m := range members {
		// This host is known to reach an address that a person has given.
		own := slices.DeleteFunc(slices.Clone(given), func(address string) bool { return !slices.Contains(m.Addresses, address) })
		for _, address := range m.Addresses {
			if known[address] = true; !slices.Contains(own, address) {
				own = append(own, address)
			}
		}
		m.Addresses = own
		if short, _, _ := strings.Cut(m.Hostname, "."); slices.Contains(r.Skip, short) || slices.Contains(r.Skip, m.Hostname) {
			c.notes = append(c.notes, m.Hostname+" is skipped.")
		} else {
			all = append(all, candidate{m, true})
		}
	}
	for _, address := range given {
		if _, err := netip.ParseAddr(address); err == nil && !known[address] {
			known[address] = true
			all = append(all, candidate{talos.ClusterMember{Addresses: []string{address}}, slices.Contains(r.More, address)})
		}
	}
	return all
}

// firstControlPlane returns a control plane with its list of members. An endpoint may be a worker.
func (r Reader) firstControlPlane(ctx context.Context) (*member, []talos.ClusterMember, error) {
	hosts := slices.Concat(r.Admin.Endpoints(), r.More)
	if len(hosts) == 0 {
		return nil, nil, refuse("the talosconfig has no endpoints: pass a control plane address with --members")
	}
	var failures []error
	for i := 0; i < len(hosts) && ctx.Err() == nil; i++ {
		r.Progress("querying " + hosts[i] + " for the cluster's members")
		members, err := r.Admin.Members(ctx, hosts[i])
		var m *member
		if err == nil {
			m, err = r.read(ctx, hosts[i])
		}
		if err == nil && m.config.ControlPlane() {
			return m, members, nil
		}
		failures = append(failures, cmp.Or(err, fmt.Errorf("%s is a worker", hosts[i])))
		for _, other := range members {
			if other.Role == "controlplane" && len(other.Addresses) > 0 && !slices.Contains(hosts, other.Addresses[0]) {
				hosts = append(hosts, other.Addresses[0])
			}
		}
	}
	return nil, nil, fmt.Errorf("no control plane can be read with the talosconfig: %w\nIts endpoints are contacted on port 50000. If they are forwarded ports, as for Docker, pass a control plane address with --members", cmp.Or(ctx.Err(), errors.Join(failures...)))
}

func (r Reader) kubernetesNodes(ctx context.Context, host string) ([]workloads.KubernetesNode, error) {
	r.Progress("listing the Kubernetes nodes")
	kubeconfig, err := r.Admin.Kubeconfig(ctx, host)
	if err != nil {
		return nil, err
	}
	api, err := kubernetes.Connect(kubeconfig, kubernetesTimeout)
	if err != nil {
		return nil, err
	}
	return api.Nodes(ctx)
}

func (r Reader) readAll(ctx context.Context, listed []candidate) ([]*member, []error) {
	members, failures := make([]*member, len(listed)), make([]error, len(listed))
	var readers sync.WaitGroup
	var mu sync.Mutex
	slots, done := make(chan struct{}, parallel), 0
	for i, one := range listed {
		slots <- struct{}{}
		readers.Go(func() {
			defer func() { <-slots }()
			members[i], failures[i] = r.readAny(ctx, one.ClusterMember)
			mu.Lock()
			defer mu.Unlock()
			if done++; members[i] != nil {
				r.Progress(fmt.Sprintf("[%d/%d] %s  %s", done, len(listed), members[i].Host, members[i].Hostname))
			}
		})
	}
	readers.Wait()
	return members, failures
}

var errVirtual = errors.New("it is a VIP, which moves between nodes")

// readAny reads a member at the first address that is its own.
func (r Reader) readAny(ctx context.Context, listed talos.ClusterMember) (*member, error) {
	if len(listed.Addresses) == 0 {
		return nil, errors.New("the cluster has no address for it")
	}
	short, _, _ := strings.Cut(listed.Hostname, ".")
	var failures []error
	for _, host := range listed.Addresses {
		address, err := netip.ParseAddr(host)
		var m *member
		if err == nil {
			m, err = r.read(ctx, host)
		}
		switch {
		case err != nil:
		case slices.Contains(m.VIPs, address):
			err = fmt.Errorf("%s: %w", host, errVirtual)
		case short != "" && !strings.EqualFold(short, m.Hostname) && listed.Hostname != m.Kubernetes.Name:
			err = fmt.Errorf("%s responds at its address %s", m.Hostname, host)
		default:
			return m, nil
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

func (r Reader) read(ctx context.Context, host string) (*member, error) {
	m := &member{Running: r.Admin.Inspect(ctx, host)}
	if m.Err != nil {
		return nil, m.Err
	}
	active, stored, err := r.Admin.Configs(ctx, host)
	if err != nil {
		return nil, err
	}
	if m.config, err = machineconfig.Parse(active); err != nil {
		return nil, fmt.Errorf("read the machine config of %s: %w", host, err)
	}
	details, err := r.Admin.Details(ctx, host)
	if err != nil {
		return nil, err
	}
	if m.platform, err = r.Admin.Platform(ctx, host); err != nil {
		return nil, err
	}
	if m.links, err = r.Admin.Links(ctx, host); err != nil {
		return nil, err
	}
	m.Membership, m.secureBoot, m.pending = m.config.Membership(), details.SecureBoot, len(stored) > 0 && !bytes.Equal(active, stored)
	if version := m.config.KubernetesVersion(); version != "" {
		m.kubernetes = talos.ImageVersion(":v" + version)
		return m, nil
	}
	components, err := r.Admin.Components(ctx, host) // its Talos has chosen the version
	m.kubernetes = talos.ImageVersion(components[talos.Kubelet].Image)
	return m, err
}
