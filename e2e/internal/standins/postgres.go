package standins

import (
	"context"
	"fmt"
	"testing"
)

// Postgres is a Cluster of github.com/cloudnative-pg/cloudnative-pg, as far as its pods and budgets go.
type Postgres struct {
	cluster *Cluster
	state   postgresState
}

type postgresState struct {
	Name      string
	EnablePDB bool
	// Nodes has the node of each instance, which a local volume ties to it.
	Nodes   map[string]string
	Primary string
	Ready   int
	// MinReplicas is minAvailable of the replicas' budget, which is missing if that is not positive.
	MinReplicas int
}

// StartPostgres runs an instance on each node, in a namespace with the cluster's name. The first is the primary.
func (c *Cluster) StartPostgres(t testing.TB, name string, nodes ...string) *Postgres {
	t.Helper()
	p := &Postgres{cluster: c}
	p.state = postgresState{Name: name, EnablePDB: true, Nodes: map[string]string{}, Primary: name + "-1", MinReplicas: len(nodes) - 2}
	for i, node := range nodes {
		p.state.Nodes[fmt.Sprint(name, "-", i+1)] = node
	}

	c.run(t, &operator{namespace: name, manifest: loadManifest(t, "postgres.yaml"), state: &p.state, step: p.step})
	c.AwaitReady(t, name, len(nodes))
	c.AwaitRound(t)

	return p
}

// DisablePDB sets enablePDB to false, and returns when the budgets are gone.
func (p *Postgres) DisablePDB(t testing.TB) {
	t.Helper()
	p.cluster.change(func() { p.state.EnablePDB = false })
	p.cluster.AwaitRound(t)
}

func (p *Postgres) step(_ context.Context, v view) {
	p.state.Ready = v.countReady(p.state.Name, nil)
	p.switchOver(v)
}

// switchOver moves the primary off a cordoned node (internal/controller/replicas.go).
func (p *Postgres) switchOver(v view) {
	if v.isSchedulable(p.state.Nodes[p.state.Primary]) {
		return
	}

	for _, pod := range v.selectPods(p.state.Name, nil) {
		if v.isServing(pod) && v.isSchedulable(pod.Spec.NodeName) {
			p.state.Primary = pod.Name
		}
	}
}
