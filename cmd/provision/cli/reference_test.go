package cli

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// referenceDir has a page for each topic of the help. To write the pages, run:
// UPDATE=1 go test -run Reference ./cmd/provision/cli
const referenceDir = "../../../docs/reference/cli"

func testRoot() *cobra.Command {
	return rootCommand(&session.App{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard})
}

func TestTheReferenceOfTheCommandLineIsThatOfTheProgram(t *testing.T) {
	t.Parallel()
	want := referencePages(testRoot())
	if os.Getenv("UPDATE") != "" {
		if err := os.RemoveAll(referenceDir); err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(referenceDir, 0o755); err != nil {
			t.Fatal(err)
		}
		for name, text := range want {
			if err := os.WriteFile(filepath.Join(referenceDir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	there, err := os.ReadDir(referenceDir)
	if err != nil {
		t.Fatal(err)
	}
	const remedy = "run UPDATE=1 go test -run Reference ./cmd/provision/cli"
	for _, entry := range there {
		if _, known := want[entry.Name()]; !known {
			t.Errorf("docs/reference/cli/%s belongs to no topic: %s", entry.Name(), remedy)
		}
	}
	for name, text := range want {
		got, err := os.ReadFile(filepath.Join(referenceDir, name))
		if diff := cmp.Diff(text, string(got)); err != nil || diff != "" {
			t.Errorf("docs/reference/cli/%s differs from what the program says (%v): %s", name, err, remedy)
		}
	}
}

// referencePages returns the files of the reference by name.
func referencePages(root *cobra.Command) map[string]string {
	pages := map[string]string{}
	var index strings.Builder
	index.WriteString("# Commands\n\n`--help` and the manual page of each command have the same texts.\n")
	for _, topic := range topics {
		var page strings.Builder
		fmt.Fprintf(&page, "# %s\n\n[Commands](index.md) explains how to name clusters and nodes, and the flags that commands share.\n", topic.title)
		fmt.Fprintf(&index, "\n**[%s](%s.md)**\n\n| command | what it does |\n| --- | --- |\n", topic.title, topic.page)
		for _, top := range topic.commands(root) {
			fmt.Fprintf(&index, "| [`%s`](%s.md#%s) | %s |\n", top.CommandPath(), topic.page, pageName(top), top.Short)
			for _, c := range documented(top) {
				page.WriteString(referenceSection(c))
			}
		}
		pages[topic.page+".md"] = page.String()
	}
	pages["index.md"] = index.String() + strings.ReplaceAll(`
## Choosing nodes

Pass a cluster or a node list as an argument or a flag: ´provision plan k8s-prod´ equals
´provision plan --cluster k8s-prod´. A node may be written ´CLUSTER/NODE´. The cluster defaults to that of the named
nodes, or to the inventory's only cluster.
`+flagBlock(flagsBelow(root, selectionHeading))+`
A flag that would have no effect is an error, or a warning in commands that only read inventory files.
These rules prevent an unset shell variable from selecting more machines:

- An empty flag or argument is an error.
- With ´--yes´, a cluster or a node must be named. The commands of ´provision bmc´ that change a machine always need a name.
- A command that changes machines without confirmation refuses an argument if the other flags would select more
  machines without it. Write ´--cluster k8s-prod --node node-01 --yes´, or ´k8s-prod/node-01 --yes´.

´provision --cluster NAME´ does the same as ´provision install --cluster NAME´, and takes the same flags.

## Global flags

Every command accepts these flags, and its section names those that have an effect on it. ´-o json´ and ´-o yaml´ have the
same content. A command that reports events prints one line of JSON, or one document of YAML, for each.
Characters that could control a terminal or a CI log are escaped, in JSON and YAML in such a way that the values stay the same.
A rendered config reaches a pipe or a file byte for byte. A command whose output cannot be written fails, but a job that has begun runs to its end first.
`, "´", "`") + flagBlock(flagsBelow(root, globalHeading)) + `
## Environment

Flags override the environment, which overrides [provision.yaml](../../reference/deployment.md#provisionyaml).
` + environment + "\n## Files\n" + files
	return pages
}

// referenceSection returns the part of a page that describes one command.
func referenceSection(c *cobra.Command) string {
	level := strings.Repeat("#", min(len(strings.Fields(c.CommandPath())), 3))
	text := fmt.Sprintf("\n%s %s\n\n%s.\n", level, c.CommandPath(), c.Short)
	if c.DisableFlagsInUseLine = true; !session.IsGroup(c) {
		text += "\n```\n" + c.UseLine() + "\n```\n"
	}
	if long := strings.TrimSpace(strings.TrimPrefix(c.Long, c.Short+".")); long != "" {
		text += "\n" + long + "\n"
	}
	if c.Example != "" && !session.IsGroup(c) {
		text += "\n```\n" + strings.ReplaceAll(strings.TrimSpace(c.Example), "\n  ", "\n") + "\n```\n"
	}
	own := pflag.NewFlagSet("", pflag.ContinueOnError)
	var shared []string
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Hidden:
		case c.Root().PersistentFlags().Lookup(f.Name) == nil:
			own.AddFlag(f)
		case f.Name == "output":
			shared = append(shared, "`-o "+strings.Join(session.RuleOf(session.PathBelow(c)).Formats, "|")+"`")
		default:
			shared = append(shared, "`--"+f.Name+"`")
		}
	})
	if own.HasFlags() {
		text += flagBlock(own)
	}
	if len(shared) > 0 {
		text += "\nShared flags: " + strings.Join(shared, ", ") + ".\n"
	}
	return text
}

func flagBlock(flags *pflag.FlagSet) string {
	const width = 100
	return "\n```\n" + formatFlags(flags, width) + "```\n"
}

// The help of a command is enough to learn it.
func TestEveryCommandHasAnExampleAndItsExitStatuses(t *testing.T) {
	t.Parallel()
	for _, c := range documented(testRoot()) {
		if strings.HasPrefix(session.PathBelow(c), "completion") {
			continue // cobra writes its texts, and the examples are in them
		}
		if c.Example == "" {
			t.Errorf("%s has no Example", c.CommandPath())
		}
		if !session.IsGroup(c) && !strings.Contains(c.Long, session.ExitHeading) {
			t.Errorf("%s does not explain its exit statuses: end its Long text with %q and what they mean", c.CommandPath(), session.ExitHeading)
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s --%s has no description", c.CommandPath(), f.Name)
			}
		})
	}
}

// Every example is a command line that the program accepts.
func TestTheExamplesOfTheHelpAreCommandLines(t *testing.T) {
	t.Parallel()
	for _, c := range documented(testRoot()) {
		for line := range strings.Lines(c.Example) {
			calls := userdocs.Invocations(line, "provision")
			if len(calls) != 1 || strings.Fields(line)[0] != "provision" {
				t.Errorf("%s: %q is no command line of this program", c.CommandPath(), line)
				continue
			}
			found, err := parseCommandLine(calls[0])
			if err != nil {
				t.Errorf("%q: %v", line, err)
				continue
			}
			if out, err := exec.CommandContext(t.Context(), "sh", "-n", "-c", line).CombinedOutput(); err != nil {
				t.Errorf("the shell cannot parse %q: %v: %s", line, err, out)
			}
			if found.CommandPath() != c.CommandPath() && len(c.Commands()) == 0 {
				t.Errorf("the example %q is one of %q, want %q", line, found.CommandPath(), c.CommandPath())
			}
		}
	}
}

// The manual names every variable that the program reads.
func TestTheManualNamesTheEnvironmentThatTheProgramReads(t *testing.T) {
	t.Parallel()
	told := regexp.MustCompile(`PROVISION_[A-Z_]+`).FindAllString(environment, -1)
	slices.Sort(told)
	if diff := cmp.Diff(environmentRead(t), told); diff != "" {
		t.Errorf("the program reads other variables (-) than the manual names (+):\n%s", diff)
	}
}
