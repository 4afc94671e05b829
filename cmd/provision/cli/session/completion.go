package session

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/inventory"
)

func isCompletionRequest(arg string) bool {
	return arg == cobra.ShellCompRequestCmd || arg == cobra.ShellCompNoDescRequestCmd
}

// IsPlain returns true if a text has only ASCII letters, digits, ".", "_", "-", "/" and the others.
func IsPlain(text, others string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'A' || r > 'Z') && (r < 'a' || r > 'z') && !strings.ContainsRune("._-/"+others, r)
	})
}

// argumentWords completes the name that a command takes as its first argument.
func (a *App) argumentWords(kind argumentKind) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, toComplete string) (words []cobra.Completion, _ cobra.ShellCompDirective) {
		if len(args) == 0 && a.Flags.Cluster == "" && (kind == ACluster || kind == ClusterOrNodes) {
			words = ClustersOf(a.Names())
		}
		if len(args) == 0 && kind != ACluster {
			nodes, _ := a.NodeWords(c, args, toComplete)
			words = append(words, nodes...)
		}
		return words, cobra.ShellCompDirectiveNoFileComp
	}
}

// AnyFile lets the shell complete the names of files.
func AnyFile(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveDefault
}

// Names returns the nodes of the inventory. It returns none if the inventory cannot be read, because a shell
// cannot show an error in the middle of a line.
func (a *App) Names() []inventory.Name {
	c, err := a.LoadConfig()
	if err != nil {
		return nil
	}
	names, _ := inventory.Names(c.Inventory)
	return names
}

// ClustersOf returns the clusters of nodes, sorted.
func ClustersOf(names []inventory.Name) []string {
	clusters := map[string]bool{}
	for _, n := range names {
		clusters[n.Cluster] = true
	}
	delete(clusters, "")
	return slices.Sorted(maps.Keys(clusters))
}

// InCluster returns true if --cluster names this cluster or none.
func (a *App) InCluster(cluster string) bool {
	return a.Flags.Cluster == "" || a.Flags.Cluster == cluster
}

// NodeWords completes the last name of a hostlist with nodes that are not in it yet.
func (a *App) NodeWords(_ *cobra.Command, _ []string, toComplete string) ([]cobra.Completion, cobra.ShellCompDirective) {
	before, last := CutLast(toComplete, ",", "[", "]")
	named := strings.Split(before, ",")
	clusters := map[string][]string{} // by the name of their nodes
	for _, n := range a.Names() {
		name := n.Node
		if strings.Contains(last, "/") {
			name = n.Cluster + "/" + n.Node
		}
		if a.InCluster(n.Cluster) && !slices.Contains(named, name) {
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

// CutLast splits a list after its last separator that is not in brackets.
func CutLast(list, separator, opening, closing string) (before, last string) {
	at := strings.LastIndex(list, separator)
	for at >= 0 && strings.Count(list[:at], opening) > strings.Count(list[:at], closing) {
		at = strings.LastIndex(list[:at], separator)
	}
	return list[:at+1], list[at+1:]
}
