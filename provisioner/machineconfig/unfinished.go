package machineconfig

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
)

// ErrNoRole means that a config or a path depends on the label role, which the node does not have. A
// caller that knows the node to be new may go on without it. For any other, the config is unknown (I14).
var ErrNoRole = errors.New("has no role")

var roleInPath = regexp.MustCompile(`\{\{[^}]*\.([lL]abels\.role|Node\.Role)\b`)

func noRole(n inventory.Node) *Problem {
	return problem(n, "labels.role", inventory.RuleConfigUnfinished, "set labels: {role: worker} or labels: {role: controlplane} in its file",
		"%s %w, so its machine config cannot be generated", n.ID(), ErrNoRole)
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
	misspelt := n.Labels["role"] != "" && n.MachineType() == "" && c.Data() == nil // that stays an error
	if !configByRole(n) || misspelt {
		return nil
	}
	if n.Labels["role"] == "" {
		values = append(values, "role")
	}
	if n.IP == "" && n.Addresses != "" { // without a range, it may be meant to use DHCP
		values = append(values, "address")
	}
	if c.Data() != nil && Installable(n) && n.InstallDisk+n.InstallDiskModel == "" && (!c.namesDisk() || c.defaultDiskFile(n) != "") {
		values = append(values, "install disk")
	}
	return values
}

func (c Config) namesDisk() bool {
	i := c.Install()
	return i.Disk+i.Match != "" || i.selectorNode != nil
}

// lostValues returns an error if a node runs with an address or an install disk that it now lacks. Validation
// only warns of that, because it cannot tell the node from a new one (I20).
func (c Config) lostValues(n inventory.Node, running Config) error {
	had := map[string]bool{"address": len(running.Addresses()) > 0 && len(c.Addresses()) == 0, "install disk": running.namesDisk() && !c.namesDisk()}
	for _, value := range Lacking(n, c) {
		if had[value] {
			return problem(n, "install", inventory.RuleConfigMissing, "restore it", "the inventory no longer has the %s that %s runs with", value, n.ID())
		}
	}
	return nil
}

// Completion says how a node gets the values that it lacks.
func Completion(n inventory.Node) string {
	return fmt.Sprintf("%s completes it", advice.ClusterInit.Of(n.Cluster).Inline())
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
			Message: fmt.Sprintf("%s has no %s, so a run leaves it in maintenance mode", n.ID(), strings.Join(values, " and no ")),
			Hint:    Completion(n) + "; if it is installed, restore its previous values",
		}}
		if file := c.defaultDiskFile(n); file != "" {
			findings[0].Hint = "the disk in " + file + " is a default that other nodes overrule with a diskSelector: give it a patch like theirs, or remove that line and set installDisk; if it is installed, set install: false"
		}
	}
	return findings, len(values) > 0, len(values) == 0 || n.IP != "" && !slices.Contains(values, "role")
}
