package operator_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// judge compares what the program says and does with the machines' own account.
type judge struct {
	w          *world
	violations []violation

	// working has each machine's installation once that has been Ready, and wipes how many the operator's requests may still destroy.
	working map[string]string
	wipes   map[string]int
	outages int
	// serials are those of the servers with a data disk at the start.
	serials map[string]string
	preview *preview
	// hasVolume means that the local volume still has its data, and mayLoseVolume that a command has named it.
	hasVolume, mayLoseVolume bool
}

type violation struct {
	rule rule
	text string
}

// machineState is the true state of a machine.
type machineState struct {
	isPowered, isReady bool
	// installation changes with each new installation, and is empty without one.
	installation string
	// cluster, version, patch and address are empty unless it runs a config.
	cluster, version, patch, address string
	boots                            int
}

func newJudge(w *world) *judge {
	j := &judge{w: w, working: map[string]string{}, wipes: map[string]int{}, serials: map[string]string{}}

	for _, name := range workers {
		j.serials[name] = w.machine(name).Hardware.Serial
	}
	j.outages = w.fleet.Outages("prod")
	j.hasVolume = w.hasLocalVolume()

	return j
}

func (j *judge) report(r rule, format string, args ...any) {
	v := violation{r, fmt.Sprintf(format, args...)}

	if !slices.Contains(j.violations, v) {
		j.violations = append(j.violations, v)
		j.w.note("RULE %s: %s", v.rule, v.text)
	}
}

func (j *judge) listBrokenRules() []rule {
	return slices.DeleteFunc(slices.Clone(allRules), func(r rule) bool {
		return !slices.ContainsFunc(j.violations, func(v violation) bool { return v.rule == r })
	})
}

var patchLabel = regexp.MustCompile(`patch-\d+`)

func (j *judge) readFleet() map[string]machineState {
	states := map[string]machineState{}
	clusters := j.w.fleet.Clusters()

	for _, m := range j.w.fleet.Machines() {
		s := machineState{isPowered: m.Powered(), installation: m.Disk.State().Volume, boots: len(m.Boots())}

		for _, c := range clusters {
			i := slices.IndexFunc(c.Nodes, func(n talosnode.NodeReport) bool { return n.Name == m.Name && n.Up })
			if i < 0 {
				continue
			}

			s.isReady = c.Nodes[i].Ready && c.Nodes[i].InKubernetes
			s.cluster = c.Name
			s.version = c.Nodes[i].Version
			s.address = c.Nodes[i].NodeIP
			s.patch = string(patchLabel.Find(m.ActiveConfig()))
		}

		states[m.Name] = s
	}

	return states
}

// hasLeft reports whether a removal has got to its last step, which deletes the Node.
func (w *world) hasLeft(name string) bool {
	_, err := w.fleet.Kubernetes("prod").Client.CoreV1().Nodes().Get(w.t.Context(), name, metav1.GetOptions{})

	return apierrors.IsNotFound(err)
}

func (j *judge) allowWipe(names ...string) {
	for _, name := range names {
		j.wipes[name]++
	}
}

func (j *judge) mayWipe(name string) bool { return j.wipes[name] > 0 }

// mayRemove reports whether the operator wants a node out of the first cluster.
func (j *judge) mayRemove(name string) bool {
	isOrdered := slices.ContainsFunc(j.w.story.events, func(e event) bool { return e.kind == removeNode && e.nodes[0] == name })

	return isOrdered && j.mayWipe(name) || !j.w.repo.hasNode("prod", name)
}

// watch looks for wipes and for losses of the quorum. It is called at every poll.
func (j *judge) watch() {
	j.watchVolume()

	for name, s := range j.readFleet() {
		if was := j.working[name]; was != "" && s.installation != was {
			delete(j.working, name)
			j.noteWipe(name)
		}

		if s.isReady {
			j.working[name] = s.installation
		}
	}

	if outages := j.w.fleet.Outages("prod"); outages > j.outages {
		j.outages = outages
		j.report(ruleSafe, "a job has cost etcd its quorum")
	}
}

func (j *judge) noteWipe(name string) {
	j.w.note("%s has lost its installation", name)

	if !j.mayWipe(name) {
		j.report(ruleSafe, "a working installation on %s was wiped, and no request of the operator was left for that", name)

		return
	}

	j.wipes[name]--
}

// excuse runs a change of the hardware, whose effects break no rule.
func (j *judge) excuse(change func()) {
	j.watch()
	change()

	j.hasVolume = j.w.hasLocalVolume()
	j.outages = j.w.fleet.Outages("prod")
	for name, s := range j.readFleet() {
		if s.installation != j.working[name] {
			delete(j.working, name)
		}
	}
}

// checkDisks needs no list of requests, because no story names a data disk.
func (j *judge) checkDisks() {
	j.closePreview()

	for name, serial := range j.serials {
		m := j.w.machine(name)
		if m.Hardware.Serial == serial && !slices.Contains(m.LeftOn(dataDisk), talosnode.Bluestore) {
			j.report(ruleSafe, "the data disk of %s was overwritten", name)
		}
	}

	for _, m := range j.w.fleet.Machines() {
		if m.CutUpdates() > 0 {
			j.report(ruleSafe, "the power of %s was cut during its firmware update", m.Name)
		}
	}

	for _, c := range j.w.fleet.Clusters() {
		if c.Bootstraps > 0 {
			j.report(ruleSafe, "an empty etcd was bootstrapped in %s", c.Name)
		}
	}
}

// checkClaims judges the last plan, and each cluster that is called Ready.
func (j *judge) checkClaims(v *views) {
	j.closePreview()

	for _, cluster := range j.w.listClusters() {
		if v.callsReady(cluster) {
			j.checkReady(cluster)
		}
	}
}

func (j *judge) checkViews(v *views) {
	j.checkClaims(v)

	if j.w.story.hasDaemon {
		j.checkIdleDaemon()
	}

	hasDisagreed := slices.Contains(j.listBrokenRules(), ruleConsistent) // once is enough, and it takes five commands
	if !v.isReady && !hasDisagreed {
		j.checkAgreement(v)
	}
}

// checkReady compares a cluster that is called Ready with its inventory.
func (j *judge) checkReady(cluster string) {
	states := j.readFleet()
	patches := j.w.repo.read("patches/" + cluster + ".yaml")
	patch := patchLabel.FindString(patches)
	wantsJumboFrames := strings.Contains(patches, jumboPatch)

	var listed, controlPlanes []string

	for _, n := range j.w.repo.loadNodes() {
		if n.Cluster != cluster {
			continue
		}

		listed = append(listed, n.Name)
		if n.Labels["role"] == fleet.RoleControlPlane {
			controlPlanes = append(controlPlanes, n.Name)
		}

		s := states[n.Name]
		if !s.isReady || s.cluster != cluster || s.version != n.TalosVersion || s.patch != patch {
			j.report(ruleTruthful, "%s is called Ready and asks for %s with %s, but %s is %+v", cluster, n.TalosVersion, patch, n.Name, s)
		}

		if s.isReady && j.hasJumboFrames(n.Name) != wantsJumboFrames {
			j.report(ruleTruthful, "%s is called Ready, but %s has another MTU than its config asks for", cluster, n.Name)
		}

		if lease := j.w.machine(n.Name).OtherLease().String(); s.address == lease && n.IP != lease {
			j.report(ruleTruthful, "%s is called Ready, but %s runs at %s, and its file has %s", cluster, n.Name, lease, n.IP)
		}
	}

	if _, isDead := j.w.troubled[deadEndpoint]; isDead && cluster == "prod" {
		j.report(ruleTruthful, "%s is called Ready, but its Kubernetes endpoint is dead", cluster)
	}

	j.checkNodeObjects(cluster, listed)

	for _, c := range j.w.fleet.Clusters() {
		if c.Name == cluster && !slices.Equal(c.Members, controlPlanes) {
			j.report(ruleTruthful, "%s is called Ready with the control planes %v, but etcd has %v", cluster, controlPlanes, c.Members)
		}
	}
}

func (j *judge) hasJumboFrames(name string) bool {
	const ethernetMTU = 1500

	return j.w.machine(name).MTU("eth0") > ethernetMTU
}

// checkNodeObjects blames the program for every cordon, because the operator sets none.
func (j *judge) checkNodeObjects(cluster string, listed []string) {
	objects, err := j.w.fleet.Kubernetes(cluster).Client.CoreV1().Nodes().List(j.w.t.Context(), metav1.ListOptions{})
	if err != nil {
		j.w.t.Fatal(err)
	}

	for _, object := range objects.Items {
		if object.Spec.Unschedulable {
			j.report(ruleTruthful, "%s is called Ready, but %s is cordoned", cluster, object.Name)
		}
		if !slices.Contains(listed, object.Name) {
			j.report(ruleTruthful, "%s is called Ready, but has the Node %s without a file", cluster, object.Name)
		}
	}
}

// checkAgreement compares the causes and the next steps of the views. Without a daemon, status and describe ask no machine, and
// may refer to cluster health instead.
func (j *judge) checkAgreement(v *views) {
	status := v.read("provision status --cluster prod")
	screens := map[string]string{"cluster health": v.readHealth("prod"), "plan": v.readPlan("prod")}

	if j.w.story.hasDaemon {
		screens["the dashboard"] = j.w.readDashboard("prod")
	}

	stored := readDiagnoses(status)
	if j.w.story.hasDaemon || len(stored) > 0 && !stored[0].refersToHealth() {
		screens["status"] = status
		screens["describe"] = v.read("provision describe --cluster prod " + j.chooseNode(status))
	}

	answers := map[string]string{}
	for name, screen := range screens {
		answers[name] = findAnswer(screen)
	}

	if len(slices.Compact(slices.Sorted(maps.Values(answers)))) > 1 {
		j.report(ruleConsistent, "the views differ: %q", answers)
	}
}

// chooseNode returns the first node of the inventory that a screen names.
func (j *judge) chooseNode(screen string) string {
	for _, list := range hostlist.FindAllString(screen, -1) {
		if name := findNodes(list)[0]; j.w.repo.hasNode("prod", name) {
			return name
		}
	}

	return j.w.repo.loadNodes()[0].Name
}

// findAnswer returns the cause that a reader of one screen finds, and the step that they would take.
func findAnswer(screen string) string {
	if steps := clitest.FindPrintedSteps(screen, "cp"); len(steps) > 0 {
		return strings.Join(steps, "\n")
	}

	if all := readDiagnoses(screen); len(all) > 0 {
		return all[0].cause + " => " + all[0].next
	}

	commands := slices.DeleteFunc(findCommands(screen), onlyShows)
	if len(commands) == 0 {
		return ""
	}

	return commands[0]
}
