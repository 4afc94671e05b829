package daemon

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/backlog"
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

// installNew starts runs for the nodes that commits ask for. It returns false while one of them has no mark yet, because it
// waits, or because its run needs its images first.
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

	for cluster, requested := range changes.requested {
		facts, err := in.describeCluster(cluster)
		if err != nil {
			return false, err
		}

		facts.Nodes = requested
		due := backlog.ListDaemonNodes(facts)
		nodes := slices.DeleteFunc(nodesIn(g, cluster), func(n inventory.Node) bool { return !slices.Contains(due, n.Name) })
		if len(nodes) == 0 {
			continue
		}

		if err := in.install(l, settings, g.Tree, cluster, nodes); err != nil {
			return false, err
		}
	}

	return len(changes.requested) == 0, nil
}

// changes are the differences between a generation and the state.
type changes struct {
	marks    map[string]string
	machines []store.Machine // the new ones
	// requested has the nodes whose installation a commit asks for, by cluster. Their run stores their marks.
	requested map[string][]backlog.Node
}

func (in *installer) findChanges(settings Settings, g source.Generation) (changes, error) {
	found := changes{marks: map[string]string{}, requested: map[string][]backlog.Node{}}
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
	if _, begun := marks[in.baseline()]; !begun {
		found.marks[in.baseline()] = g.ID
	}

	// To delete the file of a removed node is like install: false, so a new file for its machine installs it.
	for _, m := range known.Unlisted(g.Tree.Nodes) {
		if !m.Removed.IsZero() && marks[m.ID] != markOff {
			found.marks[m.ID] = markOff
		}
	}

	for i, m := range known.FindAll(g.Tree.Nodes) {
		n := g.Tree.Nodes[i]
		if in.ofAnotherSite(n) {
			continue
		}
		if err := m.RenameHold(in.opts.Store); err != nil {
			return found, err
		}
		if m.New && len(m.Maybe) == 0 {
			found.machines = append(found.machines, m.Machine)
		}

		mark := markOf(n)
		before, _ := previousMark(marks, m, n)

		switch {
		case marks[markName(m)] == mark, before == markUnfinished+mark:
		case settings.AutoInstall && in.isRequested(marks, m, n):
			found.requested[n.Cluster] = append(found.requested[n.Cluster], describeNode(n, m, true))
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

// isRequested reports whether a commit after the first inventory asks for the installation of a node. The machine must
// be new, or the inventory did not want it installed before. It may also have failed before it got a
// machine config, or have lacked a value, if its entry in the inventory has changed since.
func (in *installer) isRequested(marks map[string]string, m machines.Found, n inventory.Node) bool {
	_, begun := marks[in.baseline()]
	before, marked := previousMark(marks, m, n)
	wasTried := strings.TrimPrefix(before, markUnfinished) == markOf(n)
	if !begun || !n.Install || wasTried {
		return false
	}

	if !marked || before == markOff {
		return true
	}
	if strings.HasPrefix(before, markUnfinished) {
		return m.Installed() == ""
	}
	record, found, err := in.opts.Store.Node(m.Cluster, m.Node)
	return err == nil && found && lifecycle.State(record.State) == lifecycle.Failed && m.Installed() == ""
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
