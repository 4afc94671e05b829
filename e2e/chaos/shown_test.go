package chaos_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// planned is what the plan of an installation or a removal says about one node.
type planned struct {
	Node      string   `json:"node"`
	Action    string   `json:"action"` // a removal has none
	Reinstall bool     `json:"reinstall"`
	Destroys  []string `json:"destroys"`
}

// plan returns what an order shows before it asks. With -o json, only --dry-run prints that. If the program
// refuses to plan, nothing is approved.
func (s *site) plan(o order) []planned {
	if o.verb == upgrade {
		return nil
	}
	// An order may be cut off, but a plan that is would make each of its losses look unannounced.
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*orderTime)
	defer cancel()
	args := append(s.arguments(o), "--dry-run", "-o", "json", "--config", s.ConfigFile())
	out, err := exec.CommandContext(ctx, s.program.path, args...).Output() // a plan that holds a node ends with status 3
	if len(out) == 0 {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			s.t.Logf("no plan: %v\n%s", exit, exit.Stderr)
		}
		return nil
	}
	var plan struct {
		planned
		Nodes []planned `json:"nodes"`
	}
	if err := json.Unmarshal(out, &plan); err != nil {
		s.t.Fatalf("read the plan of provision %v: %v\n%s", args, err, out)
	}
	if o.verb == remove {
		return []planned{plan.planned}
	}
	return plan.Nodes
}

// confirmed corrects a dry run that held a node. The order plans again, and what held the node may have passed by then.
// Only the losses that the order has printed itself count.
func confirmed(dry []planned, output string) []planned {
	_, losses, _ := strings.Cut(output, "This will be LOST:\n")
	losses, _, _ = strings.Cut(losses, "\n\n")
	for i, n := range dry {
		for line := range strings.SplitSeq(losses, "\n") {
			if loss, its := strings.CutPrefix(line, "  "+n.Node+": "); its && n.Action == "hold" {
				dry[i].Action, dry[i].Destroys = "install", append(dry[i].Destroys, loss)
			}
		}
	}
	return dry
}

// names reports whether a reader of the plan learns that a partition is lost. Data on a disk must be listed, unless the
// plan says that it could not read the system disk.
func (n planned) names(p talosnode.Partition, systemDisk string) bool {
	return slices.ContainsFunc(n.Destroys, func(line string) bool {
		if strings.HasPrefix(line, "all of its system disk") {
			return p.Disk == systemDisk || isSystem(p)
		}
		words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == ',' })
		listed := slices.Contains(words, strings.TrimPrefix(p.Label, "u-")) || slices.Contains(words, p.Device())
		return listed && slices.Contains(words, p.Disk)
	})
}

// approve turns a plan into the partitions that may be lost (I18). A plan that continues a run, or leaves a node alone,
// keeps what was approved before.
func (j *judge) approve(s scene, plan []planned) {
	for _, n := range plan {
		i := slices.IndexFunc(s.machines, func(m *fleet.Machine) bool { return m.Name == n.Node })
		if s.verb != remove {
			i = s.bmc[i]
		}
		if n.Action == "install" || n.Action == "configure" {
			delete(j.approved, i)
		}
		for _, p := range s.disks[i].Partitions() {
			if n.names(p, s.disks[i].Device) || n.Action == "install" && !n.Reinstall && s.replaces(i, p) {
				j.approved[i] = append(j.approved[i], p.UUID)
			}
		}
	}
}

// replaces reports whether a partition is in the way of a first installation. No plan can read the disks before the
// machine has booted, so to ask for the installation is to give up the install disk.
func (s scene) replaces(i int, p talosnode.Partition) bool {
	return !s.disks[i].Installed() && p.Disk == s.story.installDisk(i)
}

// unshown finds what a wipe has destroyed without approval. The inventory approves the daemon's first installations.
func (j *judge) unshown(s scene, i int, harm fleet.Harm) (violations []string) {
	for _, p := range harm.Lost {
		if !slices.Contains(j.approved[i], p.UUID) && (s.verb != serve || !s.replaces(i, p)) {
			violations = append(violations, fmt.Sprintf("shown: %s, by %s: %s on %s is lost, and no plan has named it", s.machines[i].Name, harm.Wipe, p.Label, p.Device()))
		}
	}
	return violations
}
