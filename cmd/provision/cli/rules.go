package cli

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
	selects  []string // flags that select nodes
	uses     []string // flags that say where and how the work is done
	formats  []string // values of -o; none if the command prints no result
	argument argumentKind
	// daemons means that a daemon does the work, so that its inventory counts.
	daemons bool
	// acrossClusters means that the command changes nodes of any cluster unless one is named.
	acrossClusters bool
	// unasked means that it changes them without a question, even without --yes.
	unasked bool
	// readsDaemonCommit marks a command that asks no daemon, but must use the same inventory as one.
	readsDaemonCommit bool
	// rewritesInventory means that it needs the operator's clone, and never a daemon's checkout.
	rewritesInventory bool
	// needs is the part of the inventory that must be free of errors. ruleOf sets it.
	needs isolation.Need
}

var (
	selectionFlags = []string{"cluster", "node", "selector", "exclude"}
	clusterFlag    = []string{"cluster"}
	oneNodeFlags   = []string{"cluster", "node"}

	fileFlags   = []string{"config", "inventory", "log-level"}
	stateFlags  = []string{"config", "state", "log-level"}
	hostFlags   = []string{"config", "inventory", "state", "log-level"}
	clientFlags = []string{"config", "state", "server", "token-file"}
	daemonFlags = []string{"config", "inventory", "state", "server", "token-file", "log-level"}
	boardFlags  = slices.Concat(daemonFlags, []string{"no-tui"})

	// sharedFormats are the values of -o that mean the same for every command.
	sharedFormats = formatsWith()
)

func formatsWith(more ...string) []string { return append([]string{"table", "json", "yaml"}, more...) }

// These rules hold for several commands.
var (
	boardRule      = rule{selects: selectionFlags, uses: boardFlags, formats: sharedFormats, argument: clusterOrNodes, daemons: true}
	fileRule       = rule{selects: selectionFlags, uses: fileFlags, formats: sharedFormats, argument: clusterOrNodes, readsDaemonCommit: true}
	clientRule     = rule{uses: clientFlags, formats: sharedFormats}
	unaskedBMCRule = rule{selects: selectionFlags, uses: daemonFlags, formats: sharedFormats, argument: clusterOrNodes, acrossClusters: true, unasked: true}
)

// rules has the rule of each command. A subcommand without one has that of its parent.
var rules = map[string]rule{
	"":           boardRule, // the older spelling of install
	"init":       {selects: clusterFlag, uses: hostFlags, argument: aCluster},
	"doctor":     {selects: selectionFlags, uses: hostFlags, formats: sharedFormats, argument: clusterOrNodes, readsDaemonCommit: true},
	"plan":       {selects: selectionFlags, uses: daemonFlags, formats: formatsWith("markdown"), argument: clusterOrNodes, daemons: true},
	"install":    boardRule,
	"upgrade":    {selects: selectionFlags, uses: boardFlags, formats: formatsWith("markdown"), argument: clusterOrNodes, daemons: true},
	"reboot":     boardRule,
	"remove":     {selects: oneNodeFlags, uses: daemonFlags, formats: sharedFormats, argument: aNode, daemons: true},
	"wipe":       {selects: oneNodeFlags, uses: daemonFlags, formats: sharedFormats, argument: aNode, daemons: true},
	"stop":       {selects: clusterFlag, uses: daemonFlags, argument: aCluster, daemons: true},
	"suspend":    {selects: clusterFlag, uses: daemonFlags, formats: sharedFormats, argument: aCluster, daemons: true},
	"resume":     {selects: []string{"cluster", "exclude"}, uses: boardFlags, formats: sharedFormats, argument: aCluster, daemons: true},
	"status":     {selects: selectionFlags, uses: daemonFlags, formats: formatsWith("wide", "name"), argument: clusterOrNodes, daemons: true},
	"describe":   {selects: oneNodeFlags, uses: daemonFlags, formats: sharedFormats, argument: aNode, daemons: true},
	"watch":      boardRule,
	"events":     {selects: selectionFlags, uses: daemonFlags, formats: sharedFormats, argument: clusterOrNodes, daemons: true},
	"history":    {selects: clusterFlag, uses: daemonFlags, formats: sharedFormats, argument: aCluster, daemons: true},
	"console":    {selects: selectionFlags, uses: fileFlags, readsDaemonCommit: true, formats: sharedFormats, argument: someNodes},
	"hold":       {selects: selectionFlags, uses: daemonFlags, formats: sharedFormats, argument: anyNodes, daemons: true},
	"release":    {selects: selectionFlags, uses: daemonFlags, argument: someNodes, daemons: true},
	"dashboard":  clientRule,
	"reload":     clientRule,
	"healthz":    clientRule,
	"serve":      {uses: hostFlags},
	"state":      {uses: stateFlags, formats: sharedFormats},
	"version":    {formats: sharedFormats},
	"completion": {},
	"demo":       {},

	"inventory":          {},
	"inventory validate": {uses: fileFlags, formats: formatsWith("sarif", "github", "gitlab"), readsDaemonCommit: true},
	"inventory list":     fileRule,
	"inventory show":     {selects: selectionFlags, uses: fileFlags, formats: sharedFormats, argument: aNode, readsDaemonCommit: true},
	"inventory render":   {selects: selectionFlags, uses: fileFlags, argument: clusterOrNodes, readsDaemonCommit: true},
	"inventory discover": {selects: oneNodeFlags, uses: daemonFlags, formats: sharedFormats, argument: aCluster, rewritesInventory: true},
	"inventory import":   {selects: clusterFlag, uses: fileFlags, formats: sharedFormats},

	"assets":      {uses: fileFlags, formats: sharedFormats, readsDaemonCommit: true},
	"assets list": fileRule,
	"assets pull": fileRule,

	"cluster":            {},
	"cluster init":       {selects: clusterFlag, uses: daemonFlags, formats: sharedFormats, argument: aCluster, rewritesInventory: true},
	"cluster adopt":      {selects: clusterFlag, uses: fileFlags, formats: sharedFormats, argument: aCluster},
	"cluster backup":     {selects: clusterFlag, uses: daemonFlags, formats: sharedFormats, argument: aCluster, daemons: true},
	"cluster backup key": {selects: clusterFlag, uses: fileFlags, readsDaemonCommit: true, argument: aCluster},
	"cluster bootstrap":  {selects: clusterFlag, uses: daemonFlags, formats: sharedFormats, argument: aCluster, daemons: true},
	"cluster defrag":     {selects: clusterFlag, uses: boardFlags, formats: sharedFormats, argument: aCluster, daemons: true},
	"cluster health":     {selects: selectionFlags, uses: daemonFlags, formats: formatsWith("wide"), argument: aCluster},
	"cluster kubeconfig": {selects: selectionFlags, uses: fileFlags, readsDaemonCommit: true, formats: sharedFormats, argument: aCluster},
	"cluster rotate":     {selects: clusterFlag, uses: boardFlags, formats: sharedFormats, argument: aCluster, rewritesInventory: true},
	"cluster restore":    {selects: clusterFlag, uses: daemonFlags, formats: sharedFormats, argument: aCluster, daemons: true},

	"config":         {},
	"config diff":    {selects: selectionFlags, uses: daemonFlags, formats: sharedFormats, argument: clusterOrNodes},
	"config apply":   boardRule,
	"config render":  {selects: oneNodeFlags, uses: daemonFlags, formats: sharedFormats, argument: aNode},
	"config migrate": {selects: clusterFlag, uses: fileFlags, formats: sharedFormats, argument: aCluster},

	"bmc":              {selects: selectionFlags, uses: daemonFlags, formats: sharedFormats, argument: clusterOrNodes, acrossClusters: true},
	"bmc boot":         unaskedBMCRule,
	"bmc media insert": unaskedBMCRule,
	"bmc media eject":  unaskedBMCRule,
}

// commandsByNeed has the commands that can go on beside an error in the inventory. All others need everything.
var commandsByNeed = map[isolation.Need][]string{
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
	for need, paths := range commandsByNeed {
		if slices.Contains(paths, path) {
			return need
		}
	}

	return isolation.Everything
}

// ruleOf returns the rule of the command with a path such as "bmc power on".
func ruleOf(path string) rule {
	for {
		above := strings.LastIndex(path, " ")
		if r, found := rules[path]; found || above < 0 {
			r.needs = needOf(path)

			return r
		}
		path = path[:above]
	}
}

// works reports whether a shared flag has an effect on the command.
func (r rule) works(flag string) bool {
	return slices.Contains(r.selects, flag) || slices.Contains(r.uses, flag) || flag == "output" && r.formats != nil
}

// worksItself is the annotation of a command that has subcommands, and a job of its own.
const worksItself = "worksItself"

// isGroup reports whether a command only contains others.
func isGroup(c *cobra.Command) bool { return c.HasSubCommands() && c.Annotations[worksItself] == "" }

// applyRules gives every command its argument, and its own copies of the shared flags. A copy has the
// value of the original, but can be hidden for one command.
func (a *app) applyRules(root *cobra.Command) {
	shared := root.PersistentFlags()
	eachCommand(root, func(c *cobra.Command) {
		if c == root {
			return
		}
		r, leaf := ruleOf(pathBelow(c)), !isGroup(c)
		flags := c.Flags()
		if c.HasSubCommands() { // cobra completes no subcommand after a flag that is not persistent
			flags = c.PersistentFlags()
		}
		shared.VisitAll(func(f *pflag.Flag) {
			own := *f
			own.Hidden = !leaf || !r.works(f.Name)
			if f.Name == "output" && r.formats != nil {
				own.Usage = "output: " + alternatives(r.formats)
			}
			if flags.Lookup(f.Name) == nil {
				flags.AddFlag(&own)
			}
		})
		if leaf && r.works("server") && r.works("inventory") {
			a.addIgnoreController(c)
		}
		if leaf && r.argument != noArgument {
			a.addArgument(c, r)
		}
	})
	root.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) { f.Hidden = true }) // the help of install shows them
}

// addYes adds the flag that answers a command's question.
func (a *app) addYes(c *cobra.Command, usage string) {
	c.Flags().BoolVarP(&a.flags.yes, "yes", "y", false, usage)
}

// followsDaemon reports whether the command must use the same inventory as a daemon, if there is one.
func (r rule) followsDaemon() bool { return r.works("server") || r.readsDaemonCommit }
