package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
)

// flagWords returns the completion of each flag, by its name. The other flags take values that nobody can
// guess. The inventory is read only when somebody presses Tab.
func flagWords(a *session.App) map[string]cobra.CompletionFunc {
	yamlFile := cobra.FixedCompletions([]string{"yaml", "yml"}, cobra.ShellCompDirectiveFilterFileExt)
	folder := cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs)
	return map[string]cobra.CompletionFunc{
		"cluster":          clusterWords(a),
		"node":             a.NodeWords,
		"exclude":          a.NodeWords,
		"reinstall":        a.NodeWords,
		"canary":           a.NodeWords,
		"selector":         selectorWords(a),
		"order":            labelWords(a),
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
		"bmc":              session.AnyFile,
		"token-file":       session.AnyFile,
		"password-file":    session.AnyFile,
		"password-command": session.AnyFile,
		"ca-file":          session.AnyFile,
		"kubeconfig":       session.AnyFile,
		"trace":            session.AnyFile,
		"out":              session.AnyFile,
		"from":             session.AnyFile,
		"inventory":        folder,
		"state":            folder,
		"tftp-root":        folder,
	}
}

// complete sets the completion of arguments and flags for root and all commands below it.
func complete(a *session.App, root *cobra.Command) {
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	words := flagWords(a)
	session.EachCommand(root, func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			// cobra keeps these in a global map, and with them all commands, until the process ends.
			if complete := words[f.Name]; complete != nil && a.Completing {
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
			case !fits || !session.IsPlain(rest, ""):
			case session.IsPlain(description, ", "):
				plain = append(plain, completion)
			default:
				plain = append(plain, word)
			}
		}
		return plain, directive
	}
}

func outputWords(c *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return session.RuleOf(session.PathBelow(c)).Formats, cobra.ShellCompDirectiveNoFileComp
}

func oneOf(values ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
}

func clusterWords(a *session.App) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return session.ClustersOf(a.Names()), cobra.ShellCompDirectiveNoFileComp
	}
}

// selectorWords completes the last condition of a selector, which has the key of a label and then a value.
func selectorWords(a *session.App) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, toComplete string) ([]cobra.Completion, cobra.ShellCompDirective) {
		before, condition := session.CutLast(toComplete, ",", "(", ")")
		key, _, valued := strings.Cut(condition, "=")
		if valued {
			operator := "="
			if negated, found := strings.CutSuffix(key, "!"); found {
				key, operator = negated, "!="
			}
			values := labels(a)[key]
			completions := make([]cobra.Completion, 0, len(values))
			for _, value := range values {
				completions = append(completions, before+key+operator+value)
			}
			return completions, cobra.ShellCompDirectiveNoFileComp
		}
		keys, _ := labelWords(a)(nil, nil, "")
		for i := range keys {
			keys[i] = before + keys[i]
		}
		return keys, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
}

func labelWords(a *session.App) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return slices.Sorted(maps.Keys(labels(a))), cobra.ShellCompDirectiveNoFileComp
	}
}

// labels returns the labels of all nodes, or of those in --cluster, each with its values. It must read the
// complete files, unlike names.
func labels(a *session.App) map[string][]string {
	c, err := a.LoadConfig()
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
			if a.InCluster(n.Cluster) && !slices.Contains(labels[key], value) {
				labels[key] = append(labels[key], value)
			}
		}
	}
	for _, values := range labels {
		slices.Sort(values)
	}
	return labels
}
