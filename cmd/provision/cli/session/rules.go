package session

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/inventory/isolation"
)

// rule says which of the shared flags work for a command, and what its argument names. Every command
// accepts the other shared flags too, but its help leaves them out.
type rule struct {
	Selects  []string // flags that select nodes
	uses     []string // flags that say where and how the work is done
	Formats  []string // values of -o; none if the command prints no result
	Argument argumentKind
	// Daemons means that a daemon does the work, so that its inventory counts.
	Daemons bool
	// acrossClusters means that the command changes nodes of any cluster unless one is named.
	acrossClusters bool
	// unasked means that it changes them without a question, even without --yes.
	unasked bool
	// readsDaemonCommit marks a command that asks no daemon, but must use the same inventory as one.
	readsDaemonCommit bool
	// rewritesInventory means that it needs the operator's clone, and never a daemon's checkout.
	rewritesInventory bool
	// Needs is the part of the inventory that must be free of errors. RuleOf sets it.
	Needs isolation.Need
}

var (
	// SelectionFlags are the names of the flags that choose nodes.
	SelectionFlags = []string{"cluster", "node", "selector", "exclude"}
	clusterFlag    = []string{"cluster"}
	oneNodeFlags   = []string{"cluster", "node"}

	fileFlags   = []string{"config", "inventory", "log-level"}
	stateFlags  = []string{"config", "state", "log-level"}
	hostFlags   = []string{"config", "inventory", "state", "log-level"}
	clientFlags = []string{"config", "state", "server", "token-file"}
	daemonFlags = []string{"config", "inventory", "state", "server", "token-file", "log-level"}
	boardFlags  = slices.Concat(daemonFlags, []string{"no-tui"})

	// SharedFormats are the values of -o that mean the same for every command.
	SharedFormats = formatsWith()
)

func formatsWith(more ...string) []string { return append([]string{"table", "json", "yaml"}, more...) }

// These rules hold for several commands.
var (
	boardRule      = rule{Selects: SelectionFlags, uses: boardFlags, Formats: SharedFormats, Argument: ClusterOrNodes, Daemons: true}
	fileRule       = rule{Selects: SelectionFlags, uses: fileFlags, Formats: SharedFormats, Argument: ClusterOrNodes, readsDaemonCommit: true}
	clientRule     = rule{uses: clientFlags, Formats: SharedFormats}
	unaskedBMCRule = rule{Selects: SelectionFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ClusterOrNodes, acrossClusters: true, unasked: true}
)

// Rules has the rule of each command. A subcommand without one has that of its parent.
var Rules = map[string]rule{
	"":           boardRule, // the older spelling of install
	"init":       {Selects: clusterFlag, uses: hostFlags, Argument: ACluster},
	"doctor":     {Selects: SelectionFlags, uses: hostFlags, Formats: SharedFormats, Argument: ClusterOrNodes, readsDaemonCommit: true},
	"plan":       {Selects: SelectionFlags, uses: daemonFlags, Formats: formatsWith("markdown"), Argument: ClusterOrNodes, Daemons: true},
	"install":    boardRule,
	"upgrade":    {Selects: SelectionFlags, uses: boardFlags, Formats: formatsWith("markdown"), Argument: ClusterOrNodes, Daemons: true},
	"reboot":     boardRule,
	"remove":     {Selects: oneNodeFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ANode, Daemons: true},
	"wipe":       {Selects: oneNodeFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ANode, Daemons: true},
	"stop":       {Selects: clusterFlag, uses: daemonFlags, Argument: ACluster, Daemons: true},
	"suspend":    {Selects: clusterFlag, uses: daemonFlags, Formats: SharedFormats, Argument: ACluster, Daemons: true},
	"resume":     {Selects: []string{"cluster", "exclude"}, uses: boardFlags, Formats: SharedFormats, Argument: ACluster, Daemons: true},
	"status":     {Selects: SelectionFlags, uses: daemonFlags, Formats: formatsWith("wide", "name"), Argument: ClusterOrNodes, Daemons: true},
	"describe":   {Selects: oneNodeFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ANode, Daemons: true},
	"watch":      boardRule,
	"events":     {Selects: SelectionFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ClusterOrNodes, Daemons: true},
	"history":    {Selects: clusterFlag, uses: daemonFlags, Formats: SharedFormats, Argument: ACluster, Daemons: true},
	"console":    {Selects: SelectionFlags, uses: fileFlags, readsDaemonCommit: true, Formats: SharedFormats, Argument: SomeNodes},
	"hold":       {Selects: SelectionFlags, uses: daemonFlags, Formats: SharedFormats, Argument: AnyNodes, Daemons: true},
	"release":    {Selects: SelectionFlags, uses: daemonFlags, Argument: SomeNodes, Daemons: true},
	"dashboard":  clientRule,
	"reload":     clientRule,
	"healthz":    clientRule,
	"serve":      {uses: hostFlags},
	"state":      {uses: stateFlags, Formats: SharedFormats},
	"version":    {Formats: SharedFormats},
	"completion": {},
	"demo":       {},

	"inventory":          {},
	"inventory validate": {uses: fileFlags, Formats: formatsWith("sarif", "github", "gitlab"), readsDaemonCommit: true},
	"inventory list":     fileRule,
	"inventory show":     {Selects: SelectionFlags, uses: fileFlags, Formats: SharedFormats, Argument: ANode, readsDaemonCommit: true},
	"inventory render":   {Selects: SelectionFlags, uses: fileFlags, Argument: ClusterOrNodes, readsDaemonCommit: true},
	"inventory discover": {Selects: oneNodeFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ACluster, rewritesInventory: true},
	"inventory import":   {Selects: clusterFlag, uses: fileFlags, Formats: SharedFormats},

	"assets":      {uses: fileFlags, Formats: SharedFormats, readsDaemonCommit: true},
	"assets list": fileRule,
	"assets pull": fileRule,

	"cluster":            {},
	"cluster init":       {Selects: clusterFlag, uses: daemonFlags, Formats: SharedFormats, Argument: ACluster, rewritesInventory: true},
	"cluster adopt":      {Selects: clusterFlag, uses: fileFlags, Formats: SharedFormats, Argument: ACluster},
	"cluster backup":     {Selects: clusterFlag, uses: daemonFlags, Formats: SharedFormats, Argument: ACluster, Daemons: true},
	"cluster backup key": {Selects: clusterFlag, uses: fileFlags, readsDaemonCommit: true, Argument: ACluster},
	"cluster bootstrap":  {Selects: clusterFlag, uses: daemonFlags, Formats: SharedFormats, Argument: ACluster, Daemons: true},
	"cluster defrag":     {Selects: clusterFlag, uses: boardFlags, Formats: SharedFormats, Argument: ACluster, Daemons: true},
	"cluster health":     {Selects: SelectionFlags, uses: daemonFlags, Formats: formatsWith("wide"), Argument: ACluster},
	"cluster kubeconfig": {Selects: SelectionFlags, uses: fileFlags, readsDaemonCommit: true, Formats: SharedFormats, Argument: ACluster},
	"cluster rotate":     {Selects: clusterFlag, uses: boardFlags, Formats: SharedFormats, Argument: ACluster, rewritesInventory: true},
	"cluster restore":    {Selects: clusterFlag, uses: daemonFlags, Formats: SharedFormats, Argument: ACluster, Daemons: true},

	"config":         {},
	"config diff":    {Selects: SelectionFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ClusterOrNodes},
	"config apply":   boardRule,
	"config render":  {Selects: oneNodeFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ANode},
	"config migrate": {Selects: clusterFlag, uses: fileFlags, Formats: SharedFormats, Argument: ACluster},

	"bmc":              {Selects: SelectionFlags, uses: daemonFlags, Formats: SharedFormats, Argument: ClusterOrNodes, acrossClusters: true},
	"bmc boot":         unaskedBMCRule,
	"bmc media insert": unaskedBMCRule,
	"bmc media eject":  unaskedBMCRule,
}

// CommandsByNeed has the commands that can go on beside an error in the inventory. All others need everything.
var CommandsByNeed = map[isolation.Need][]string{
	isolation.Clusters: {
		"", "plan", "install", "upgrade", "wipe", "resume", "inventory show", "inventory render",
		"assets list", "assets pull", "cluster bootstrap", "cluster restore", "config render",
	},
	isolation.Running: {
		"cluster health", "cluster backup", "cluster backup key", "cluster kubeconfig", "cluster defrag",
		"config diff", "config apply", "reboot", "remove",
	},
	isolation.Machines: {
		"hold", "release", "stop", "suspend", "status", "watch", "events", "console", "bmc", "bmc boot", "bmc media insert", "bmc media eject",
	},
}

// needOf takes a key of rules.
func needOf(path string) isolation.Need {
	for need, paths := range CommandsByNeed {
		if slices.Contains(paths, path) {
			return need
		}
	}

	return isolation.Everything
}

// RuleOf returns the rule of the command with a path such as "bmc power on".
func RuleOf(path string) rule {
	for {
		above := strings.LastIndex(path, " ")
		if r, found := Rules[path]; found || above < 0 {
			r.Needs = needOf(path)

			return r
		}
		path = path[:above]
	}
}

// works reports whether a shared flag has an effect on the command.
func (r rule) works(flag string) bool {
	return slices.Contains(r.Selects, flag) || slices.Contains(r.uses, flag) || flag == "output" && r.Formats != nil
}

// WorksItself is the annotation of a command that has subcommands, and a job of its own.
const WorksItself = "worksItself"

// IsGroup reports whether a command only contains others.
func IsGroup(c *cobra.Command) bool { return c.HasSubCommands() && c.Annotations[WorksItself] == "" }

// ApplyRules gives every command its argument, and its own copies of the shared flags. A copy has the
// value of the original, but can be hidden for one command.
func (a *App) ApplyRules(root *cobra.Command) {
	shared := root.PersistentFlags()
	EachCommand(root, func(c *cobra.Command) {
		if c == root {
			return
		}
		r, leaf := RuleOf(PathBelow(c)), !IsGroup(c)
		flags := c.Flags()
		if c.HasSubCommands() { // cobra completes no subcommand after a flag that is not persistent
			flags = c.PersistentFlags()
		}
		shared.VisitAll(func(f *pflag.Flag) {
			own := *f
			own.Hidden = !leaf || !r.works(f.Name)
			if f.Name == "output" && r.Formats != nil {
				own.Usage = "output: " + Alternatives(r.Formats)
			}
			if flags.Lookup(f.Name) == nil {
				flags.AddFlag(&own)
			}
		})
		if leaf && r.works("server") && r.works("inventory") {
			a.AddIgnoreController(c)
		}
		if leaf && r.Argument != noArgument {
			a.AddArgument(c, r)
		}
	})
	root.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) { f.Hidden = true }) // the help of install shows them
}

// AddYes adds the flag that answers a command's question.
func (a *App) AddYes(c *cobra.Command, usage string) {
	c.Flags().BoolVarP(&a.Flags.Yes, "yes", "y", false, usage)
}

// followsDaemon reports whether the command must use the same inventory as a daemon, if there is one.
func (r rule) followsDaemon() bool { return r.works("server") || r.readsDaemonCommit }
