package machineconfig

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// ErrNoRole means that a config or a path depends on the label role, which the node does not have. A
// caller that knows the node to be new may go on without it. For any other, the config is unknown (I14).
var ErrNoRole = errors.New("has no role")

var roleInPath = regexp.MustCompile(`\{\{[^}]*\.[lL]abels\.role\b`)

func noRole(n inventory.Node) *Problem {
	return problem(n, "labels.role", inventory.RuleConfigUnfinished, "write labels: {role: worker} or labels: {role: controlplane} into its file",
		"%s %w, so its machine config cannot be made", n.ID(), ErrNoRole)
}

// configByRole reports whether a node's config is that of its role, filled in from the inventory. A file of
// its own is an input like any other, and must be whole (I20).
func configByRole(n inventory.Node) bool {
	return n.GeneratesConfig() || roleInPath.MatchString(n.MachineConfig)
}

// Lacking names what the inventory must still say before a node can be installed: its role, address or
// install disk. c is its config, or zero if that cannot be made. Only the machine and the state can tell
// a new node from an installed one that has lost a value.
func Lacking(n inventory.Node, c Config) (values []string) {
	if !configByRole(n) {
		return nil
	}
	if n.Labels["role"] == "" {
		values = append(values, "role")
	}
	if n.IP == "" && n.Addresses != "" { // without a range, it may be meant to use DHCP
		values = append(values, "address")
	}
	if i := c.Install(); c.Data() != nil && installable(n) && n.InstallDisk+n.InstallDiskModel+i.Disk+i.Match == "" && i.selectorNode == nil {
		values = append(values, "install disk")
	}
	return values
}

// Completion says how a node gets the values that it lacks.
func Completion(n inventory.Node) string {
	return fmt.Sprintf("`provision cluster init %s` completes it", n.Cluster)
}

// unfinished returns the warning about a node that lacks values, and whether the rest of its config is worth
// a check. A spare is not expected to be complete.
func (s Source) unfinished(n inventory.Node, c Config) (findings inventory.Findings, lacks, checkable bool) {
	if s.leftOut != nil && s.leftOut.patches { // that patch may name the disk
		c = Config{}
	}
	values := Lacking(n, c)
	if len(values) > 0 && (n.Install || n.IP != "") {
		findings = inventory.Findings{{
			Severity: inventory.Warning, Rule: inventory.RuleConfigUnfinished, File: n.File, Line: 1, Column: 1,
			Message: fmt.Sprintf("%s has no %s, so a run takes it no further than maintenance", n.ID(), strings.Join(values, " and no ")),
			Hint:    Completion(n) + "; if it is installed, restore what it had",
		}}
	}
	return findings, len(values) > 0, len(values) == 0 || n.IP != "" && !slices.Contains(values, "role")
}
