package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// readStaticPods asks the control planes that need an upgrade of Talos for their images, because one may be pinned to
// another version than the cluster's. Without an answer, the version of the API stands for them.
func (r *Runner) readStaticPods(ctx context.Context, s Survey) {
	for i, m := range s.Machines {
		if runs, known := m.version(); !known || !m.Running.Reached || m.Running.Role != ControlPlane || runs.CompareMinor(r.o.Target) == 0 {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
		specs, _ := r.o.Talos.Components(ctx, m.Host)
		cancel()
		s.Machines[i].staticPods = versions.Images{}
		for _, c := range []talos.Component{talos.APIServer, talos.ControllerManager, talos.Scheduler} {
			if spec, has := specs[c]; has {
				s.Machines[i].staticPods[c] = spec.Image
			}
		}
	}
}

// etcdStorage returns the minor version of the data, or 0 if it is unknown. It rises when the last member runs a newer
// etcd, and falls with `talosctl etcd downgrade enable`. If no member reports it, it is that of the oldest one.
func (s Survey) etcdStorage() (minor int) {
	for _, status := range s.Etcd.Status {
		reported, _ := versions.Minor(status.StorageVersion)
		minor = max(minor, reported)
	}
	if minor != 0 {
		return minor
	}
	for _, m := range s.Machines {
		if m.Running.Role != ControlPlane {
			continue
		}
		if own, known := versions.EtcdMinor(m.Running.Version, m.Details.EtcdImage); known && (minor == 0 || own < minor) {
			minor = own
		}
	}
	return minor
}

// checkStops checks that each stop of an upgrade of Talos can run the node's Kubernetes and etcd.
func checkStops(p planner, m Machine, n *PlanNode) (found []finding.Finding) {
	server := cmp.Or(p.Survey.Kubernetes, p.KubernetesVersion)
	images, cluster := versions.Images{}, versions.Cluster{}
	if server != "" {
		images[talos.APIServer] = server
	}
	if maps.Copy(images, m.staticPods); m.Kubernetes != nil && m.Kubernetes.Kubelet != "" {
		images[talos.Kubelet] = m.Kubernetes.Kubelet
	}
	if len(n.Stops) > 0 && server == "" && images[talos.Kubelet] == "" && !m.recovers {
		found = append(found, finding.Find(finding.CodeKubernetesUnsure, m.Name, "its Kubernetes version is unknown"))
	}
	if m.Running.Role == ControlPlane {
		images[versions.Etcd], cluster.EtcdStorage = m.Details.EtcdImage, p.etcdStorage()
	}
	for i, stop := range n.Stops {
		node := versions.Node{Talos: stop.String(), Images: images}
		// A worker that was held may lag behind its cluster. On the way it only runs its kubelet, and the cluster cannot go back.
		if kubelet, known := images[talos.Kubelet]; known && m.Running.Role == Worker && i < len(n.Stops)-1 {
			node.Images = versions.Images{talos.Kubelet: kubelet}
		}
		for _, fault := range versions.Check(node, cluster) {
			if fault.Rule == versions.Untagged && m.staticPods[fault.Component] != "" && stop.CompareMinor(firstToReadTags) < 0 {
				continue
			}
			if code, refuses := refusalsOfStops[fault.Rule]; refuses {
				found = appendOnce(found, m.versionFinding(code, fault, stop, cluster))
			}
		}
	}
	return found
}

// firstToReadTags is the first version of Talos that refuses an image without a version.
var firstToReadTags = release.Version{Major: 1, Minor: versions.TalosChecksSince}

// refusalsOfStops leaves out the skew between components, which an upgrade of Talos does not change.
var refusalsOfStops = map[versions.Rule]finding.Code{
	versions.Untagged: finding.CodeKubernetes, versions.UnknownTalos: finding.CodeKubernetes, versions.Unsupported: finding.CodeKubernetes,
	versions.EtcdFlags: finding.CodeEtcdImage, versions.EtcdDowngrade: finding.CodeEtcdDowngrade,
}

// checkNewImages checks the versions that a change of the config would start. The node lives with the faults that it has.
func checkNewImages(p planner, m Machine, n *PlanNode) (found []finding.Finding) {
	if maps.Equal(m.Drift.Versions, m.Drift.RunningVersions) {
		return nil
	}
	cluster := versions.Cluster{APIServers: []string{p.Survey.Kubernetes}, EtcdStorage: p.etcdStorage()}
	before := versions.Check(versions.Node{Talos: m.Running.Version, Images: m.Drift.RunningVersions}, cluster)
	for _, fault := range versions.Check(versions.Node{Talos: m.Running.Version, Images: m.Drift.Versions}, cluster) {
		code, refuses := refusalsOfConfigs[fault.Rule]
		if !refuses || slices.Contains(before, fault) {
			continue
		}
		f := m.versionFinding(code, fault, n.Version, cluster)
		f.Text, f.Hint = "its new machine config would start "+fault.String(), "in the inventory, give the image the version that the cluster runs"
		if fault.Component == versions.Etcd {
			f.Hint = fmt.Sprintf("set cluster.etcd.image to an etcd 3.%d, which the cluster runs", cluster.EtcdStorage)
		}
		found = appendOnce(found, f)
	}
	return found
}

var refusalsOfConfigs = map[versions.Rule]finding.Code{
	versions.Untagged: finding.CodeConfigInvalid, versions.Unsupported: finding.CodeConfigInvalid,
	versions.Behind: finding.CodeConfigInvalid, versions.Ahead: finding.CodeConfigInvalid, versions.FarAhead: finding.CodeConfigInvalid,
	versions.EtcdFlags: finding.CodeEtcdImage, versions.EtcdDowngrade: finding.CodeEtcdDowngrade,
}

// versionFinding words a fault that the node would have with a version of Talos.
func (m Machine) versionFinding(code finding.Code, fault versions.Fault, stop release.Version, cluster versions.Cluster) finding.Finding {
	if fault.Rule != versions.EtcdDowngrade {
		return finding.Find(code, m.Name, "it runs %s", fault)
	}
	storage := cluster.EtcdStorage
	f := finding.Find(code, m.Name, "with Talos %s it would start %s", stop, fault)
	downgrade := wording.InlineCommand("talosctl", "-n", m.Host, "etcd", "downgrade", "enable", fmt.Sprintf("3.%d", storage-1))
	f.Hint = "take an etcd snapshot, run " + downgrade +
		" once, and wait until `talosctl etcd status` shows that storage version on all control planes"
	if pinned := (versions.Node{Talos: stop.String(), Images: versions.Images{versions.Etcd: fmt.Sprintf("3.%d", storage)}}); versions.Check(pinned, cluster) == nil {
		f.Hint += fmt.Sprintf("; or pin cluster.etcd.image to the running etcd 3.%d on all control planes, and apply that config first", storage)
	}
	return f
}

// appendOnce keeps only the first finding of each code, because the others have the same remedy.
func appendOnce(found []finding.Finding, f finding.Finding) []finding.Finding {
	if slices.ContainsFunc(found, func(other finding.Finding) bool { return other.Code == f.Code }) {
		return found
	}
	return append(found, f)
}
