package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/cpuguy83/go-md2man/v2/md2man"
	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

// environment lists the variables that the program reads, in Markdown.
const environment = `
- **PROVISION_CONFIG**: the configuration file, as --config
- **PROVISION_INVENTORY**: the inventory directory, as --inventory
- **PROVISION_STATE**: the state, as --state
- **PROVISION_SERVER**: the URL of a daemon, as --server
- **PROVISION_TOKEN_FILE**: the file with the token for that daemon, as --token-file
- **PROVISION_ADMIN_LISTEN**: the listen address of the daemon's admin API, as admin.listen
- **PROVISION_IPXE_DIR**: the directory with the iPXE binaries
- **PROVISION_IPXE_FROM**: the source of the iPXE binaries, as --from of assets ipxe
- **PROVISION_FACTORY**: the URL of the Image Factory
- **PROVISION_CACHE**: the cache directory for Image Factory boot files
- **PROVISION_ETCD_USERNAME**: the username for the etcd that stores the state
- **PROVISION_ETCD_PASSWORD**: the password of that user
`

// files lists the default files and folders of the program, in Markdown.
const files = `
- **./provision.yaml**: the configuration, if the file exists
- **./nodes/**: the inventory
- **/var/lib/provision/**: the state: nodes, events, DHCP leases, the daemon's socket
- **/var/cache/provision/**: boot files from the Image Factory
- **./ipxe/**: the iPXE binaries; without them, those in /usr/lib/ipxe/ are served
`

func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "man DIR",
		Short:             "Write the man pages of all commands to a directory, for packaging",
		Hidden:            true,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := args[0]
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return fmt.Errorf("create the man page directory: %w", err)
			}
			for _, c := range documented(cmd.Root()) {
				page, err := manualPage(c)
				if err != nil {
					return err
				}
				file := filepath.Join(dir, pageName(c)+".1")
				if err := os.WriteFile(file, page, 0o644); err != nil { //nolint:gosec // everybody may read a manual
					return fmt.Errorf("write a manual page: %w", err)
				}
			}
			return nil
		},
	}
}

// manualPage returns the page of a command for man(1). It changes the command's long text.
func manualPage(c *cobra.Command) ([]byte, error) {
	c.DisableAutoGenTag = true
	c.Long = listStatuses(c.Long)
	header := doc.GenManHeader{Date: &time.Time{}, Source: "provision " + session.BuildVersion(), Manual: "User Commands"}
	var page bytes.Buffer
	if err := doc.GenMan(c, &header, &page); err != nil {
		return nil, fmt.Errorf("write the manual page of %s: %w", c.CommandPath(), err)
	}
	places := md2man.Render([]byte("## ENVIRONMENT\n" + environment + "\n## FILES\n" + files))
	text := strings.Replace(page.String(), "\n.SH SEE ALSO", string(places)+"\n.SH SEE ALSO", 1)
	return []byte(manualFixes.Replace(flagItem.ReplaceAllString(text, ".TP\n$1\n"))), nil
}

// flagItem matches a flag and its text, which cobra puts on one line.
var flagItem = regexp.MustCompile(`(?:\.PP\n)?(\\fB-.*)\n\t`)

// manualFixes corrects the other faults of pages that cobra generates.
var manualFixes = strings.NewReplacer(
	// The page has no date, so that the same program always writes the same page.
	`"Jan 0001"`, `""`,
	".SH EXAMPLE\n", ".SH EXAMPLES\n",
	"[=false]", "",
	// A link to the manual is wider than a page of 80 columns, so it may break.
	"/blob/main/", `/blob/main/\:`,
	// Readers copy commands from the page. Therefore man must not hyphenate paths. The characters below are
	// escaped because some versions of groff print typographic ones instead, or nothing.
	".SH NAME\n", ".nh\n.ad l\n.SH NAME\n",
	`\-`, `\-`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`, "…", `\&...`,
)

// statusItem matches the beginning of each exit status in " 0 done; 1 a node failed".
var statusItem = regexp.MustCompile(`(?:^|;)\s+(\d+)`)

// listStatuses turns the exit statuses at the end of a long text into a Markdown list below a heading.
func listStatuses(long string) string {
	text, statuses, found := strings.Cut(long, session.ExitHeading)
	if !found {
		return long
	}
	return text + "# EXIT STATUS\n" + statusItem.ReplaceAllString(strings.TrimSuffix(statuses, "."), "\n- **$1**")
}

// documented returns the commands that have a page, which are root and all commands below it that are not hidden.
func documented(root *cobra.Command) []*cobra.Command {
	var commands []*cobra.Command
	session.EachCommand(root, func(c *cobra.Command) {
		if c.IsAvailableCommand() {
			commands = append(commands, c)
		}
	})
	return commands
}

// pageName returns the name of a command's page, such as "provision-inventory-show".
func pageName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }
