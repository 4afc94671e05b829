package components

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// machine is a node with its components.
type machine struct {
	rollout.Machine
	// specs come from its machine config.
	specs map[talos.Component]talos.ComponentSpec
	// pods are its static pods, as its kubelet reports them.
	pods map[string]kubernetes.StaticPod
	err  error // says why specs or pods are missing
	// wanted are the images that the inventory names. They are read only while a component lags.
	wanted    map[talos.Component]string
	wantedErr error
	// holdsVIP means that the cluster's endpoint leads to its API server.
	holdsVIP bool
}

// version returns the version of a component. If the machine config names a newer version than the one that runs, the
// running version counts. version returns false if the node does not have the component, or if the name of its image
// does not contain a version.
func (m machine) version(c talos.Component) (release.Version, bool) {
	configured, err := release.ParseVersion(talos.ImageVersion(m.specs[c].Image))
	if err != nil {
		return configured, false
	}
	running := talos.ImageVersion(m.pods[string(c)].Image)
	if c == talos.Kubelet && m.Kubernetes != nil {
		running = versions.Of(m.Kubernetes.Kubelet)
	}
	if older, err := release.ParseVersion(running); err == nil && older.Compare(configured) < 0 {
		return older, true
	}
	return configured, true
}

// lags reports whether the node has the component in a version before stop.
func (m machine) lags(c talos.Component, stop release.Version) bool {
	v, known := m.version(c)
	return known && v.Compare(stop) < 0
}

// oldest returns the oldest version of its components.
func (m machine) oldest() (release.Version, bool) {
	return survey{machines: []machine{m}}.oldest(allComponents...)
}

// survey describes a cluster at one moment.
type survey struct {
	rollout.Survey
	machines []machine // those that are upgraded, sorted by name
	excluded []machine // those that the user excluded, or that somebody holds
}

// oldest returns the oldest version of some components on the nodes that are upgraded.
func (s survey) oldest(components ...talos.Component) (oldest release.Version, known bool) {
	for _, m := range s.machines {
		for _, c := range components {
			if v, ok := m.version(c); ok && (!known || v.Compare(oldest) < 0) {
				oldest, known = v, true
			}
		}
	}
	return oldest, known
}

// machine returns one of the machines that are upgraded.
func (s survey) machine(name string) machine {
	return s.machines[slices.IndexFunc(s.machines, func(m machine) bool { return m.Name == name })]
}

// withComponents asks each node of a survey for its components.
func (r *Runner) withComponents(ctx context.Context, seen rollout.Survey) (survey, error) {
	all := make([]machine, len(seen.Machines))
	var group errgroup.Group
	group.SetLimit(r.o.Parallel)
	for i, m := range seen.Machines {
		all[i].Machine = m
		if !m.Running.Reached {
			continue
		}
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
			defer cancel()
			all[i].specs, all[i].err = r.o.Nodes.Components(ctx, m.Host)
			if all[i].err == nil && m.Running.Role == rollout.ControlPlane && m.Kubernetes != nil {
				all[i].pods, all[i].err = r.o.API.StaticPods(ctx, m.Kubernetes.Name)
				all[i].holdsVIP = r.holdsVIP(ctx, m.Host)
			}
			if v, known := all[i].oldest(); known && v.Compare(r.o.Target) < 0 {
				all[i].wanted, all[i].wantedErr = r.wantedImages(m.Name)
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	slices.SortFunc(all, func(a, b machine) int { return cmp.Compare(a.Name, b.Name) })
	s := survey{Survey: seen}
	for _, m := range all {
		if r.o.Excludes(m.Machine) || m.Held != "" {
			s.excluded = append(s.excluded, m)
			continue
		}
		s.machines = append(s.machines, m)
	}
	return s, ctx.Err()
}
