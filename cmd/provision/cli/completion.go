package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
)

// flagWords returns the completion of each flag, by its name. The other flags take values that nobody can
// guess. The inventory is read only when somebody presses Tab.
func (a *app) flagWords() map[string]cobra.CompletionFunc {
	yamlFile := cobra.FixedCompletions([]string{"yaml", "yml"}, cobra.ShellCompDirectiveFilterFileExt)
	folder := cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
	return map[string]cobra.CompletionFunc{
		"cluster":          a.clusterWords,
		"node":             a.nodeWords,
		"exclude":          a.nodeWords,
		"reinstall":        a.nodeWords,
		"canary":           a.nodeWords,
		"selector":         a.selectorWords,
		"order":            a.labelWords,
		"output":           outputWords,
		"format":           oneOf("dnsmasq", "ipxe"),
		"until":            oneOf("maintenance", "configured", "installed", "ready"),
		"log-level":        oneOf("debug", "info", "warn", "error"),
		"method":           oneOf(cluster.MethodDisk, cluster.MethodPXE),
		"api":              oneOf("lifecycle", "legacy"),
		"arch":             oneOf("amd64", "arm64"),
		"boot-mode":        oneOf("uefi", "legacy"),
		"config":           yamlFile,
		"secrets":          yamlFile,
		"schematic":        yamlFile,
		"bmc":              anyFile,
		"token-file":       anyFile,
		"password-file":    anyFile,
		"password-command": anyFile,
		"ca-file":          anyFile,
		"kubeconfig":       anyFile,
		"trace":            anyFile,
		"out":              anyFile,
		"from":             anyFile,
		"inventory":        folder,
		"state":            folder,
		"tftp-root":        folder,
	}
}

func isCompletionRequest(arg string) bool {
	return arg == cobra.ShellCompRequestCmd || arg == cobra.ShellCompNoDescRequestCmd
}

// complete sets the completion of arguments and flags for root and all commands below it.
func (a *app) complete(root *cobra.Command) {
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	words := a.flagWords()
	eachCommand(root, func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			// cobra keeps these in a global map, and with them all commands, until the process ends.
			if complete := words[f.Name]; complete != nil && a.completing {
				// It fails only for an unknown flag, and for one that is registered already.
				_ = c.RegisterFlagCompletionFunc(f.Name, onlyPlain(complete))
			}
		})
		if c.ValidArgsFunction != nil {
			c.ValidArgsFunction = upToLimit(c.Args, onlyPlain(c.ValidArgsFunction))
		}
	})
}

// upToLimit completes an argument only if the command takes one more.
func upToLimit(check cobra.PositionalArgs, complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, toComplete string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if check(c, append(slices.Clone(args), toComplete)) != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(c, args, toComplete)
	}
}

// onlyPlain omits words that do not continue what was typed, and words that continue it with special
// characters. Bash evaluates the line that it completes, and the words come from a repository into which
// others may push.
func onlyPlain(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, toComplete string) ([]cobra.Completion, cobra.ShellCompDirective) {
		all, directive := complete(c, args, toComplete)
		if directive&(cobra.ShellCompDirectiveFilterFileExt|cobra.ShellCompDirectiveFilterDirs) != 0 {
			return all, directive
		}
		var plain []cobra.Completion
		for _, completion := range all {
			word, description, _ := strings.Cut(completion, "\t")
			rest, fits := strings.CutPrefix(word, toComplete)
			switch {
			case !fits || !isPlain(rest, ""):
			case isPlain(description, ", "):
				plain = append(plain, completion)
			default:
				plain = append(plain, word)
			}
		}
		return plain, directive
	}
}

// isPlain returns true if a text has only ASCII letters, digits, ".", "_", "-", "/" and the others.
func isPlain(text, others string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'A' || r > 'Z') && (r < 'a' || r > 'z') && !strings.ContainsRune("._-/"+others, r)
	})
}

// eachCommand calls visit for a command and all commands below it.
func eachCommand(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, child := range c.Commands() {
		eachCommand(child, visit)
	}
}

// pathBelow returns the path of a command without the program's name, such as "inventory show".
func pathBelow(c *cobra.Command) string {
	_, below, _ := strings.Cut(c.CommandPath(), " ")
	return below
}

func outputWords(c *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return ruleOf(pathBelow(c)).formats, cobra.ShellCompDirectiveNoFileComp
}

// argumentWords completes the name that a command takes as its first argument.
func (a *app) argumentWords(kind argumentKind) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, toComplete string) (words []cobra.Completion, _ cobra.ShellCompDirective) {
		if len(args) == 0 && a.flags.cluster == "" && (kind == aCluster || kind == clusterOrNodes) {
			words = clustersOf(a.names())
		}
		if len(args) == 0 && kind != aCluster {
			nodes, _ := a.nodeWords(c, args, toComplete)
			words = append(words, nodes...)
		}
		return words, cobra.ShellCompDirectiveNoFileComp
	}
}

func oneOf(values ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
}

func anyFile(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveDefault
}

// names returns the nodes of the inventory. It returns none if the inventory cannot be read, because a shell
// cannot show an error in the middle of a line.
func (a *app) names() []inventory.Name {
	c, err := a.loadConfig()
	if err != nil {
		return nil
	}
	names, _ := inventory.Names(c.Inventory)
	return names
}

func (a *app) clusterWords(_ *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return clustersOf(a.names()), cobra.ShellCompDirectiveNoFileComp
}

// clustersOf returns the clusters of nodes, sorted.
func clustersOf(names []inventory.Name) []string {
	clusters := map[string]bool{}
	for _, n := range names {
		clusters[n.Cluster] = true
	}
	delete(clusters, "")
	return slices.Sorted(maps.Keys(clusters))
}

// inCluster returns true if --cluster names this cluster or none.
func (a *app) inCluster(cluster string) bool {
	return a.flags.cluster == "" || a.flags.cluster == cluster
}

// nodeWords completes the last name of a hostlist with nodes that are not in it yet.
func (a *app) nodeWords(_ *cobra.Command, _ []string, toComplete string) ([]cobra.Completion, cobra.ShellCompDirective) {
	before, last := cutLast(toComplete, ",", "[", "]")
	named := strings.Split(before, ",")
	clusters := map[string][]string{} // by the name of their nodes
	for _, n := range a.names() {
		name := n.Node
		if strings.Contains(last, "/") {
			name = n.Cluster + "/" + n.Node
		}
		if a.inCluster(n.Cluster) && !slices.Contains(named, name) {
			clusters[name] = append(clusters[name], n.Cluster)
		}
	}
	completions := make([]cobra.Completion, 0, len(clusters))
	for _, name := range slices.Sorted(maps.Keys(clusters)) {
		word := before + name
		if before == "" { // bash finds no word that has a comma and a description
			word = cobra.CompletionWithDesc(word, strings.Join(clusters[name], ", "))
		}
		completions = append(completions, word)
	}
	return completions, cobra.ShellCompDirectiveNoFileComp
}

// cutLast splits a list after its last separator that is not in brackets.
func cutLast(list, separator, opening, closing string) (before, last string) {
	at := strings.LastIndex(list, separator)
	for at >= 0 && strings.Count(list[:at], opening) > strings.Count(list[:at], closing) {
		at = strings.LastIndex(list[:at], separator)
	}
	return list[:at+1], list[at+1:]
}

// selectorWords completes the last condition of a selector, which has the key of a label and then a value.
func (a *app) selectorWords(_ *cobra.Command, _ []string, toComplete string) ([]cobra.Completion, cobra.ShellCompDirective) {
	before, condition := cutLast(toComplete, ",", "(", ")")
	key, _, valued := strings.Cut(condition, "=")
	if valued {
		operator := "="
		if negated, found := strings.CutSuffix(key, "!"); found {
			key, operator = negated, "!="
		}
		values := a.labels()[key]
		completions := make([]cobra.Completion, 0, len(values))
		for _, value := range values {
			completions = append(completions, before+key+operator+value)
		}
		return completions, cobra.ShellCompDirectiveNoFileComp
	}
	keys, _ := a.labelWords(nil, nil, "")
	for i := range keys {
		keys[i] = before + keys[i]
	}
	return keys, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

func (a *app) labelWords(_ *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return slices.Sorted(maps.Keys(a.labels())), cobra.ShellCompDirectiveNoFileComp
}

// labels returns the labels of all nodes, or of those in --cluster, each with its values. It must read the
// complete files, unlike names.
func (a *app) labels() map[string][]string {
	c, err := a.loadConfig()
	if err != nil {
		return nil
	}
	tree, _, err := inventory.Load(c.Inventory)
	if err != nil {
		return nil
	}
	labels := map[string][]string{}
	for _, n := range tree.Nodes {
		for key, value := range n.Labels {
			if a.inCluster(n.Cluster) && !slices.Contains(labels[key], value) {
				labels[key] = append(labels[key], value)
			}
		}
	}
	for _, values := range labels {
		slices.Sort(values)
	}
	return labels
}
