// Package advice holds the commands and remedies that provision recommends as values, until they are shown to someone.
package advice

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
)

// Verb is a command of provision, such as "config apply".
type Verb string

// The verbs that advice uses.
const (
	BackupList  Verb = "cluster backup list"
	BackupTake  Verb = "cluster backup take"
	BootClear   Verb = "bmc boot clear"
	Bootstrap   Verb = "cluster bootstrap"
	ClusterInit Verb = "cluster init"
	ConfigApply Verb = "config apply"
	ConfigDiff  Verb = "config diff"
	Console     Verb = "console"
	Defrag      Verb = "cluster defrag"
	Describe    Verb = "describe"
	Discover    Verb = "inventory discover"
	Events      Verb = "events"
	Health      Verb = "cluster health"
	Hold        Verb = "hold"
	Install     Verb = "install"
	Kubeconfig  Verb = "cluster kubeconfig"
	Migrate     Verb = "config migrate"
	Plan        Verb = "plan"
	PowerCycle  Verb = "bmc power cycle"
	PowerOff    Verb = "bmc power off"
	PowerOn     Verb = "bmc power on"
	PowerStatus Verb = "bmc power status"
	Reboot      Verb = "reboot"
	Release     Verb = "release"
	Reload      Verb = "reload"
	Remove      Verb = "remove"
	Restore     Verb = "cluster restore"
	Resume      Verb = "resume"
	Rotate      Verb = "cluster rotate"
	Status      Verb = "status"
	Stop        Verb = "stop"
	Upgrade     Verb = "upgrade"
	Validate    Verb = "inventory validate"
	Wipe        Verb = "wipe"
)

// The reference shows these in place of names.
const (
	anyCluster = "NAME"
	anyNode    = "NODE"
	anyHost    = "HOST"
)

func (v Verb) takesNodesAsArgument() bool {
	return slices.Contains([]Verb{Console, Describe, Hold, Release, Remove, Wipe}, v)
}

func (v Verb) takesClusterAsArgument() bool { return strings.HasPrefix(string(v), "cluster ") }

func (v Verb) takesCluster() bool { return v != Reload && v != Validate }

// Command is a command line of provision for one cluster.
type Command struct {
	Verb    Verb   `json:"verb"`
	Cluster string `json:"cluster,omitempty"`
	// Nodes are names, or one pattern. Without any, the command is for the whole cluster.
	Nodes []string `json:"nodes,omitempty"`
	// Flags has the other flags, each followed by its value if it has one.
	Flags []string `json:"flags,omitempty"`
}

// Of returns the command for a cluster, or for some of its nodes.
func (v Verb) Of(cluster string, nodes ...string) Command {
	return Command{Verb: v, Cluster: cluster, Nodes: nodes}
}

// PinKeys returns the command that saves the keys which the BMCs of some nodes present now.
func PinKeys(cluster string, nodes ...string) Command {
	return Discover.Of(cluster, nodes...).With("--pin", "--write")
}

// With returns the command with more flags.
func (c Command) With(flags ...string) Command {
	c.Flags = slices.Concat(c.Flags, flags)
	return c
}

// WithValue returns the command with one more flag, unless its value is empty.
func (c Command) WithValue(flag, value string) Command {
	if value == "" {
		return c
	}
	return c.With(flag, value)
}

// String returns the command line, quoted for a shell.
func (c Command) String() string {
	words := strings.Fields("provision " + string(c.Verb))
	cluster := cmp.Or(c.Cluster, anyCluster)
	nodes := wording.FoldNames(c.Nodes)
	if c.Verb.takesNodesAsArgument() {
		words = append(words, cmp.Or(nodes, anyNode))
		nodes = ""
	}
	if c.Verb.takesClusterAsArgument() {
		words = append(words, cluster)
	} else if c.Verb.takesCluster() {
		words = append(words, "--cluster", cluster)
	}
	if nodes != "" {
		words = append(words, "--node", nodes)
	}
	return wording.Command(append(words, c.Flags...)...)
}

// Inline returns the command line as it stands in a sentence.
func (c Command) Inline() string { return "`" + c.String() + "`" }
