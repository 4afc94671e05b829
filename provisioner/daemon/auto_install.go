package daemon

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/install"
	"github.com/talos-provision/provision/provisioner/machines"
	"github.com/talos-provision/provision/provisioner/store"
)

// The store keeps a mark for each machine, under its ID, so that a machine with a new name is not a new
// machine (I11). The mark is markOff if the inventory did not want the node installed. Otherwise it is a
// digest of the node's entry in the inventory.
const markOff = "off"

// markUnfinished precedes the digest of a node that the daemon could only take to maintenance, because its
// entry lacked a value.
const markUnfinished = "unfinished "

// baseline is the name of the mark for the first inventory of this site. If it exists, a node without a
// mark came later. Each site has its own baseline, because the sites may start at different times.
func (in *installer) baseline() string {
	if in.opts.Site == "" {
		return "baseline"
	}
	return "baseline of " + in.opts.Site
}

// autoInstall starts a run for the nodes that a new generation marks install: true, once for each change
// of a node. It does not install the nodes of the first inventory that the daemon sees. Otherwise the
// loss of the state would cause it to wipe machines that are off (I6).
func (in *installer) autoInstall(l *leading) {
	settings := in.settings.get()
	g := in.inventory.newestGeneration()
	seen := fmt.Sprint(g.ID, settings.AutoInstall)
	if l.installsSeen == seen {
		return
	}
	done, err := in.installNew(l, settings, g)
	if err != nil && l.ctx.Err() == nil {
		in.opts.Log.Error("new nodes with install: true are not installed yet; retrying", "error", err)
	}
	if done && err == nil {
		l.installsSeen = seen
	}
}

// installNew starts runs for the new nodes of a generation. It returns false if a node has no mark yet,
// because it waits for another run of its cluster, or for its images.
func (in *installer) installNew(l *leading, settings Settings, g source.Generation) (done bool, err error) {
	changes, err := in.findChanges(settings, g)
	if err == nil {
		err = in.opts.Store.SaveMachines(changes.machines...)
	}
	if err == nil {
		err = in.opts.Store.SetMarks(changes.marks)
	}
	if err != nil {
		return false, err
	}
	for cluster, nodes := range changes.install {
		waits, err := in.mustWait(cluster)
		if err == nil && !waits {
			err = in.install(l, settings, g.Tree, cluster, nodes)
		}
		if err != nil {
			return false, err
		}
	}
	return len(changes.install) == 0, nil
}

// changes are the differences between a generation and the state.
type changes struct {
	marks    map[string]string
	machines []store.Machine             // the new ones
	install  map[string][]inventory.Node // the nodes to install, by cluster. Their run stores their marks.
}

func (in *installer) findChanges(settings Settings, g source.Generation) (changes, error) {
	found := changes{marks: map[string]string{}, install: map[string][]inventory.Node{}}
	marks, err := in.opts.Store.Marks()
	if err != nil {
		return found, err
	}
	if err := endRemovals(in.opts.Store, g); err != nil {
		return found, err
	}
	known, err := machines.Load(in.opts.Store)
	if err != nil {
		return found, err
	}
	_, begun := marks[in.baseline()]
	if !begun {
		found.marks[in.baseline()] = g.ID
	}
	for i, m := range known.FindAll(g.Tree.Nodes) {
		n := g.Tree.Nodes[i]
		if in.opts.Site != "" && n.Labels[install.SiteLabel] != in.opts.Site {
			continue
		}
		if err := m.RenameHold(in.opts.Store); err != nil {
			return found, err
		}
		if m.New && len(m.Maybe) == 0 {
			found.machines = append(found.machines, m.Machine)
		}
		before, marked := previousMark(marks, m, n)
		switch mark := markOf(n); {
		case marked && before == mark && marks[markName(m)] == mark, before == markUnfinished+mark:
		case begun && settings.AutoInstall && n.Install && before != mark && in.shouldInstall(m, before, marked):
			found.install[n.Cluster] = append(found.install[n.Cluster], n)
		default:
			found.marks[markName(m)] = mark
		}
	}
	return found, nil
}

// markName returns the name of a machine's mark. It is the ID of the machine. For a new machine that may
// be a known one, it is the ID of the known one.
func markName(m machines.Found) string {
	if m.New && len(m.Maybe) > 0 {
		return m.Maybe[0].ID
	}
	return m.ID
}

// mustWait reports whether the cluster is suspended, or another job comes first. A person may have stopped
// it, or a command may have left it unfinished. Then a person must continue it.
func (in *installer) mustWait(cluster string) (bool, error) {
	if in.jobs.isBusy(cluster) || in.backoffs.pauses(cluster) {
		return true, nil
	}
	if err := in.suspender.refuseSuspended(cluster); errors.Is(err, errSuspended) {
		return true, nil
	} else if err != nil {
		return true, err
	}
	_, unfinished, err := in.opts.Store.UnfinishedRun(cluster, in.opts.Site)
	return unfinished, err
}

// previousMark returns the mark of a machine, or of one that it may be. A state from schema 3 has it
// under the name of the node.
func previousMark(marks map[string]string, m machines.Found, n inventory.Node) (mark string, marked bool) {
	for _, name := range []string{markName(m), m.NodeID(), n.ID()} {
		if mark, marked = marks[name]; marked {
			return mark, true
		}
	}
	return "", false
}

// shouldInstall decides whether to install a node with install: true without a request. The machine must
// be new, or the inventory did not want it installed before. It may also have failed before it got a
// machine config, or have lacked a value, if its entry in the inventory has changed since.
func (in *installer) shouldInstall(m machines.Found, before string, marked bool) bool {
	if !marked || before == markOff {
		return true
	}
	if strings.HasPrefix(before, markUnfinished) {
		return m.Installed() == ""
	}
	record, found, err := in.opts.Store.Node(m.Cluster, m.Node)
	return err == nil && found && install.State(record.State) == install.Failed && m.Installed() == ""
}

// install starts a run that no person requested.
func (in *installer) install(l *leading, settings Settings, tree *inventory.Tree, cluster string, nodes []inventory.Node) error {
	plan, err := l.controller.Plan(l.ctx, install.Request{
		Cluster: cluster, Selected: nodes, MaxFailures: settings.MaxFailures, Daemon: true, Automatic: true, InstallPoweredOn: settings.InstallPoweredOn,
	})
	if err != nil {
		return err
	}
	known, err := machines.Load(in.opts.Store)
	if err != nil {
		return err
	}
	// The run stores the marks after it got its images, and before it touches a machine. So the daemon
	// tries again if the run cannot begin, but not if the run kills the controller.
	marks := make(map[string]string, len(nodes))
	names := make([]string, 0, len(nodes))
	found := make(map[string]machines.Found, len(tree.Nodes))
	for i, m := range known.FindAll(tree.Nodes) {
		found[tree.Nodes[i].ID()] = m
	}
	for i, n := range nodes {
		mark := markOf(n)
		if len(plan.Nodes[i].Lacks) > 0 {
			mark = markUnfinished + mark
		}
		marks[markName(found[n.ID()])] = mark
		names = append(names, n.Name)
	}
	j, err := in.launch(l, plan, "a change of the inventory", true, marks)
	if err != nil {
		return fmt.Errorf("start a run of %v in cluster %s: %w", names, cluster, err)
	}
	in.opts.Log.Info("installing nodes that the inventory has marked install: true", "run", j.past.ID, "cluster", cluster, "nodes", names)
	return nil
}

// markOf returns a digest of everything that the inventory says about a node, or markOff.
func markOf(n inventory.Node) string {
	if !n.Install {
		return markOff
	}
	n.Upgrade = nil // it does not change how the node is installed
	text, err := json.Marshal(n)
	if err != nil {
		text = []byte(n.ID()) // this never happens, because a node has only plain values
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:12])
}
