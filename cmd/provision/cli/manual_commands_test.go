package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// parseCommandLine checks the subcommands, flags and arguments of a command line, and runs nothing.
func parseCommandLine(args []string) (*cobra.Command, error) {
	root := testRoot()
	session.EachCommand(root, func(c *cobra.Command) {
		c.PersistentPreRunE, c.PreRunE = nil, nil
		c.RunE = func(*cobra.Command, []string) error { return nil }
	})
	root.SetArgs(append([]string{}, args...)) // for nil, cobra reads os.Args
	return root.ExecuteC()
}

func TestAWrongCommandLineDoesNotParse(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"upgade", "cluster heath", "plan --clutser a", "plan --cluster", "version 2", "plan a b", "upgrade --yes=perhaps"} {
		if _, err := parseCommandLine(strings.Fields(line)); err == nil {
			t.Errorf("provision %s parses", line)
		}
	}
}

// missingArguments matches the errors that a name in a sentence, such as `provision hold`, may cause.
var missingArguments = regexp.MustCompile(`(accepts|requires) .*arg\(s\)|required flag|flag needs an argument`)

// Every command line in a block or a sentence must have existing subcommands and flags and the
// right number of arguments.
func TestEveryCommandOfTheDocumentationParses(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	parsed := map[string]error{}
	for _, page := range userdocs.Pages(t, repositoryRoot) {
		for _, s := range userdocs.Snippets(t, repositoryRoot, page) {
			for _, c := range commandLinesOf(s) {
				for _, args := range userdocs.Invocations(c.Text, "provision") {
					line := strings.Join(args, " ")
					if _, known := parsed[line]; !known {
						_, parsed[line] = parseCommandLine(fillPlaceholders(args))
					}
					if err := parsed[line]; err != nil && (!s.Inline || !missingArguments.MatchString(err.Error())) {
						t.Errorf("%s:%d: provision %s: %v", c.Page, c.Line, line, err)
					}
				}
			}
		}
	}
	if len(parsed) < 80 {
		t.Errorf("only %d command lines are shown", len(parsed))
	}
}

// commandLinesOf also returns the commands in a sentence and in a systemd unit.
func commandLinesOf(s userdocs.Snippet) []userdocs.Command {
	if s.Lang == "ini" || s.Inline && strings.HasPrefix(strings.TrimPrefix(s.Text, "bin/"), "provision ") {
		return []userdocs.Command{{Snippet: s, Text: strings.ReplaceAll(s.Text, "ExecStart=", "\n")}}
	}
	return userdocs.Commands(s)
}

// fillPlaceholders completes a line of usage: it removes the marks of optional parts, and gives each name a value.
func fillPlaceholders(args []string) []string {
	optional := strings.NewReplacer("[--", "--", "…", "")
	values := map[string]string{"NAME": "k8s-prod", "NODE": "node-01", "TEXT": "text", "CIDR|LIST|FILE": "127.0.0.0/30"}
	full := make([]string, 0, len(args))
	for _, arg := range args {
		if arg = optional.Replace(arg); strings.HasPrefix(arg, "--") {
			arg = strings.TrimSuffix(arg, "]")
		}
		if value, ok := values[arg]; ok {
			arg = value
		}
		if arg != "" {
			full = append(full, arg)
		}
	}
	return full
}
