package operator_test

import (
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// One worker has the only copy of a claim on its system disk.
const (
	volumeNode  = "node-04"
	volumeClaim = "shop/orders"
	volumePath  = "/opt/local-path-provisioner/pvc-orders"
	volumeFile  = volumePath + "/rows"
)

func (w *world) addLocalVolume() {
	namespace, claim, _ := strings.Cut(volumeClaim, "/")
	volume := kubeapi.LocalVolume{Namespace: namespace, Claim: claim, Node: volumeNode, Path: volumePath}

	if err := w.fleet.Kubernetes("prod").AddLocalVolume(w.t.Context(), volume); err != nil {
		w.t.Fatal(err)
	}
	if err := w.machine(volumeNode).Disk.Update(func(d *talosnode.DiskState) { d.HostFiles = []string{volumeFile} }); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) hasLocalVolume() bool {
	return slices.Contains(w.machine(volumeNode).Disk.State().HostFiles, volumeFile)
}

var printedVolumes = regexp.MustCompile(`provision .* --wipe-volumes '?([\w/,.-]+)`)

// acceptLosses reads the plan of a wipe first. The operator has a backup, so they accept what it names, and nothing else.
func (w *world) acceptLosses(line string) string {
	wipes := removedNodes.MatchString(line) || reinstalledNodes.MatchString(line)
	if !wipes || strings.Contains(line, "--dead") {
		return line
	}

	if !strings.Contains(line, "--wipe-volumes") {
		var names []string
		for _, match := range printedVolumes.FindAllStringSubmatch(w.ask(line+" --dry-run").readOutput(), -1) {
			names = append(names, strings.Split(match[1], ",")...)
		}
		if names != nil {
			line += " --wipe-volumes " + strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ",")
		}
	}

	// While no control plane runs, nothing knows the claim, so a command can only name the volume that it lies in.
	isNamed := strings.Contains(line, volumeClaim) || strings.Contains(line, "EPHEMERAL") && !w.hasPoweredControlPlane()
	w.judge.mayLoseVolume = w.judge.mayLoseVolume || isNamed

	return line
}

func (w *world) hasPoweredControlPlane() bool {
	return slices.ContainsFunc(w.fleet.Machines(), func(m *fleet.Machine) bool { return m.Role == fleet.RoleControlPlane && m.Powered() })
}

// watchVolume is a part of ruleSafe.
func (j *judge) watchVolume() {
	if !j.hasVolume || j.w.hasLocalVolume() {
		return
	}

	j.hasVolume = false
	if !j.mayLoseVolume {
		j.report(ruleSafe, "the only copy of %s was wiped, and no command has named it", volumeClaim)
	}
}
