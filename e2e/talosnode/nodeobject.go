package talosnode

import "strings"

// NodeObject is the part of a Node object in a real Kubernetes API that the emulated node uses.
type NodeObject struct {
	// Exists means that there is an object with the node's name.
	Exists bool
	// Ready is its condition. Unschedulable means that it is cordoned.
	Ready, Unschedulable bool
}

// SetNodeObject passes on a Node object from the Kubernetes API of the named cluster, by the
// object's name. From then on the emulated node uses it. It reports whether there is such a node.
func (c *Clusters) SetNodeObject(cluster, name string, object NodeObject) (found bool) {
	for _, one := range c.named(cluster) {
		one.read(func() {
			for _, p := range one.peers {
				same := p.object != nil && *p.object == object
				found = found || p.nodename() == name && same
			}
		})
		if found {
			return true
		}
		one.change(func() {
			for _, p := range one.peers {
				if p.nodename() == name {
					p.object, found = &object, true
				}
			}
		})
	}
	return found
}

// Watch returns a channel that is closed at the next change of the named cluster. It is nil if
// there is no such cluster.
func (c *Clusters) Watch(cluster string) <-chan struct{} {
	for _, one := range c.named(cluster) {
		return one.watch()
	}
	return nil
}

// nodename returns the peer's name in Kubernetes.
func (p *peer) nodename() string {
	short, _, _ := strings.Cut(p.hostname, ".")
	return strings.ToLower(short)
}

// rename changes the hostname. The kubelet then restarts, and registers another Node (Talos: controllers/k8s/nodename.go).
func (p *peer) rename(hostname string) {
	before := p.nodename()
	p.hostname = hostname
	if p.object != nil && p.nodename() != before {
		p.object = new(NodeObject)
	}
}

// unlisted reports whether there is a Kubernetes API that has no object for the node.
func (p *peer) unlisted() bool { return p.object != nil && !p.object.Exists }

// kubernetesReady reports whether the node is ready in Kubernetes.
func (p *peer) kubernetesReady() bool {
	return p.ready && (p.object == nil || p.object.Exists && p.object.Ready)
}

// EtcdServes reports whether etcd of the named cluster has a quorum.
func (c *Clusters) EtcdServes(cluster string) bool {
	for _, one := range c.named(cluster) {
		if one.healthy() {
			return true
		}
	}
	return false
}
