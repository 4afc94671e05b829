// Package kinds has the table of the kinds of rollout. All other code reads a column of it instead of naming a kind.
package kinds

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
)

// Kind describes a kind of rollout. Its texts may contain {cluster}, {from}, {to} and {reboots}.
type Kind struct {
	// Stored is its value in the state and in plans, and Name that in comparisons. The first releases only upgraded Talos,
	// and stored nothing.
	Stored, Name string
	// Command carries it out, and FromInventory are the flags that take the target from the inventory.
	Command, FromInventory string
	// Version is the field of the inventory with its target. It is empty if it has no version.
	Version string
	// Configures is true if it changes machine configs. Removes is true if its node does not come back.
	Configures, Removes bool
	// OneNode is true if an operator names its node, and only the same command continues it. It has a plan of its own.
	OneNode bool
	// Software names what it changes, and Heading does so in a list of differences.
	Software, Heading string
	// Noun names it in the history, and Title in a command's output. Verb and Done are its action on a node.
	Noun, Title, Verb, Done string
	// Upgrading and Upgraded are its labels for the stored node states of these names. See Label.
	Upgrading, Upgraded string
	// Question describes it when a person is asked to confirm. Effect replaces Done where nobody can be asked.
	Question, Effect string
	// Cordon is written to the Node object, and Finished is the last message of a node.
	Cordon, Finished string
	// InContainer says what to do instead of its reboot, where a restart of the container is not enough.
	InContainer string
	// Columns are those of its plan that not every kind has.
	Columns []string
	// Flags are the flags of `provision upgrade` that it uses, of those that not every kind uses.
	Flags []string
}

// The values of Kind.Version.
const (
	TalosVersion      = "talosVersion"
	KubernetesVersion = "kubernetesVersion"
)

// rebootFlags are for the kinds that drain and reboot nodes.
var rebootFlags = []string{
	"no-drain", "evict-bare-pods", "keep-emptydir", "single-node", "bmc-rescue", "powercycle", "drain-timeout", "reboot-timeout",
	"accept-degraded-storage",
}

// Kinds are all kinds of rollout.
var Kinds = []Kind{{
	Stored: "", Name: "talos", Command: "upgrade", FromInventory: "--stops", Version: TalosVersion, Software: "Talos", Heading: "Talos",
	Noun: "upgrade", Title: "upgrade of {cluster} to Talos {to}", Verb: "upgrade", Done: "upgraded", Effect: "upgraded and rebooted",
	Question: "UPGRADED to Talos {to} and REBOOTED, in this order", Cordon: "upgrading to {to}", Finished: "upgraded from {from} to {to}",
	InContainer: "recreate the container from the image of that version, with the same volumes; until then, leave talosVersion and the schematic at their running values",
	Columns:     []string{"FROM", "TO", "IMAGE", "API"},
	Flags:       append([]string{"stops", "pull-timeout", "method", "api", "downgrade", "running-kubernetes", "install-timeout"}, rebootFlags...),
}, {
	Stored: "kubernetes", Name: "kubernetes", Command: "upgrade", FromInventory: "--stops --kubernetes inventory", Version: KubernetesVersion,
	Software: "Kubernetes", Heading: "Kubernetes", Noun: "Kubernetes upgrade", Title: "upgrade of {cluster} to Kubernetes {to}", Verb: "upgrade", Done: "upgraded",
	Question: "UPGRADED to Kubernetes {to} without a reboot. Each component is upgraded in this order",
	Cordon:   "upgrading to Kubernetes {to}", Finished: "upgraded from Kubernetes {from} to {to}", Columns: []string{"FROM", "TO", "COMPONENTS"},
	Flags: []string{"stops", "pull-timeout", "manifests"},
}, {
	Stored: "config", Name: "config", Command: "config apply", Configures: true, Software: "config", Heading: "Machine config",
	Noun: "config change", Title: "config change of {cluster}", Verb: "change", Done: "changed",
	Question: "given a NEW MACHINE CONFIG, with {reboots} REBOOTS, in this order", Cordon: "rebooting for a new machine config", Finished: "machine config applied",
	InContainer: "revert the change; or apply the output of `provision config render` with `talosctl apply-config --mode staged`, " +
		"and restart the container with its runtime, such as `docker restart`",
	Upgrading: "Applying", Upgraded: "Applied", Columns: []string{"REBOOT"}, Flags: append([]string{"manifests"}, rebootFlags...),
}, {
	Stored: "reboot", Name: "reboot", Command: "reboot", Software: "reboot", Noun: "reboot", Title: "reboot of {cluster}", Verb: "reboot", Done: "rebooted",
	Question: "REBOOTED, in this order", Cordon: "rebooting", Finished: "rebooted", Columns: []string{"TALOS"},
	Upgrading: "Preparing", Upgraded: "Rebooted", Flags: rebootFlags,
}, {
	Stored: "defrag", Name: "defrag", Command: "cluster defrag", Software: "defragmentation", Noun: "defragmentation", Title: "etcd defragmentation of {cluster}",
	Verb: "defragment", Done: "defragmented", Question: "DEFRAGMENTED, in this order", Finished: "etcd member defragmented",
	Upgrading: "Defragmenting", Upgraded: "Defragmented",
}, {
	Stored: "removal", Name: "removal", Command: "remove", Removes: true, OneNode: true, Software: "removal", Noun: "removal", Title: "removal from {cluster}",
	Verb: "remove", Done: "removed", Cordon: "leaving the cluster", Finished: leftCluster,
	Upgrading: "Removing", Upgraded: "Removed",
}, {
	Stored: "wipe", Name: "wipe", Command: "wipe", OneNode: true, Software: "wipe", Noun: "wipe", Title: "wipe of data disks in {cluster}",
	Verb: "wipe", Done: "wiped", Finished: "selected data disks wiped", Upgrading: "Wiping", Upgraded: "Wiped",
}}

// Find returns the kind with a stored value or a name. A newer program may have stored one that this one does not know.
func Find(name string) (kind Kind, known bool) {
	if i := slices.IndexFunc(Kinds, func(k Kind) bool { return k.Stored == name || k.Name == name }); i >= 0 {
		return Kinds[i], true
	}
	return Kind{
		Stored: name, Name: name, Command: "upgrade", Software: name, Heading: name, Noun: name, Title: name + " of {cluster}", Verb: "change", Done: "changed",
		Upgrading: "Applying", Upgraded: "Applied",
	}, false
}

// Of is like Find, for callers that only need words.
func Of[S ~string](name S) Kind {
	kind, _ := Find(string(name))
	return kind
}

// Ignores reports whether a flag only has an effect on other kinds.
func (k Kind) Ignores(flag string) bool {
	uses := func(k Kind) bool { return slices.Contains(k.Flags, flag) }
	return !uses(k) && slices.ContainsFunc(Kinds, uses)
}

// Versioned reports whether it takes all nodes to one version.
func (k Kind) Versioned() bool { return k.Version != "" }

// ByVersion returns the value that belongs to the version which a kind changes, or the zero value if it changes none.
func ByVersion[T any](k Kind, talos, kubernetes T) T {
	return map[string]T{TalosVersion: talos, KubernetesVersion: kubernetes}[k.Version]
}

// Fill replaces the placeholders of a text. pairs are each placeholder, followed by its value.
func Fill(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }

// VersionValue and SchematicValue spell the values that an upgrade gives a node. A suspension stores them.
func VersionValue(version string) string { return "version=" + version }

// SchematicValue is described at VersionValue.
func SchematicValue(id string) string { return "schematic=" + id }

// ResumeCommand returns the command that continues every kind of rollout, and lifts the suspensions of a cluster.
func ResumeCommand(cluster string) string { return advice.Resume.Of(cluster).String() }

// RestoreNamesHint is the remedy for an unfinished rollout whose nodes were renamed.
func RestoreNamesHint(cluster, job string) string {
	return "restore the node files under their former names until the rollout has ended, or give it up with `" + GiveUpCommand(cluster, job) + "`"
}

// GiveUpCommand returns the command that ends an open job of any kind without continuing it.
func GiveUpCommand(cluster, job string) string {
	return advice.Resume.Of(cluster).With("--abandon", job).String()
}

// NameJob names an open job of any kind for people. nodes may be empty.
func NameJob(kind, id, nodes string) string {
	noun := cmp.Or(map[string]string{"install": "installation", "restore": "etcd restore"}[kind], Of(kind).Noun)
	if nodes == "" {
		return "the " + noun + " " + id
	}
	return "the " + noun + " of " + nodes
}
