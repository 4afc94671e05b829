package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/needs"
)

// environmentRead returns the names PROVISION_… in the sources of the program.
func environmentRead(t *testing.T) []string {
	t.Helper()
	sources, err := filepath.Glob("*.go")
	below, belowErr := filepath.Glob("*/*.go")
	read, readErr := filepath.Glob("../settings/*.go")
	if err := errors.Join(err, belowErr, readErr); err != nil {
		t.Fatal(err)
	}
	sources = slices.Concat(sources, below, read)
	var names []string
	for _, source := range append(sources, "../../../provisioner/state/store/location.go") {
		if strings.HasSuffix(source, "_test.go") {
			continue
		}
		text, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`"(PROVISION_[A-Z_]+)"`).FindAllStringSubmatch(string(text), -1) {
			names = append(names, m[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// manual writes the manual into a folder and returns the folder.
func manual(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "man1")
	if r := provision(t, "man", dir); r.status != session.ExitDone {
		t.Fatalf("status %d: %s", r.status, r.err)
	}
	return dir
}

func TestEveryCommandHasAManualPage(t *testing.T) {
	t.Parallel()
	dir := manual(t)
	for _, c := range documented(testRoot()) {
		text, err := os.ReadFile(filepath.Join(dir, pageName(c)+".1"))
		if err != nil {
			t.Error(err)
			continue
		}
		for _, section := range []string{"NAME", "SYNOPSIS", "DESCRIPTION", "OPTIONS", "ENVIRONMENT", "FILES", "EXAMPLES"} {
			if !strings.Contains(string(text), "\n.SH "+section+"\n") && (section != "EXAMPLES" || c.Example != "") {
				t.Errorf("the page of %s has no section %s", c.CommandPath(), section)
			}
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "provision-man.1")); err == nil {
		t.Error("the hidden command has a page")
	}
}

// The texts of the help are converted to Markdown on their way to the manual. A <word> would be
// lost there.
func TestTheManualLosesNoWordOfTheHelp(t *testing.T) {
	t.Parallel()
	dir := manual(t)
	asTyped := strings.NewReplacer(`\-`, "-", `\(aq`, "'", `\(ha`, "^", `\(ti`, "~", `\&...`, "…", `\&`, "", `\:`, "", `\fB`, "", `\fP`, "", `\fR`, "", `\\`, `\`)
	for _, c := range documented(testRoot()) {
		page, err := os.ReadFile(filepath.Join(dir, pageName(c)+".1"))
		if err != nil {
			t.Fatal(err)
		}
		help := c.Long + " " + c.Example
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				help += " " + f.Usage
			}
		})
		text := asTyped.Replace(string(page))
		for word := range strings.FieldsSeq(strings.NewReplacer("`", "", session.ExitHeading, "").Replace(help)) {
			if word = strings.Trim(word, "#;."); !strings.Contains(text, word) {
				t.Errorf("the manual page of %s lacks %q", c.CommandPath(), word)
			}
		}
	}
}

// man(1) renders the pages without a warning. Text that a user may copy stays as it is.
func TestManRendersThePages(t *testing.T) {
	t.Parallel()
	needs.Program(t, "man")
	dir := manual(t)
	for page, want := range map[string][]string{
		"provision":                    {"EXIT STATUS", "130", "interrupted (run the same command again to continue)", "PROVISION_CONFIG: the configuration file, as --config", "/var/lib/provision/", "provision-plan(1)"},
		"provision-install":            {"provision install --cluster k8s-prod --node 'node-[01-03]' --until maintenance --yes"},
		"provision-inventory-validate": {"provision-inventory-validate - Validate", "warnings with --strict", "sarif", "provision inventory validate --strict -o github"},
		"provision-inventory-schema":   {"# yaml-language-server: $schema=PATH-OR-URL-OF-THE-SCHEMA"},
		"provision-bmc-power-off":      {"INHERITED", "--graceful=0s how long", "--password-command"},
		"provision-cluster-init":       {"/dev/disk/by-id/..."},
		"provision-completion-bash":    {"source <(provision completion bash)"},
	} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			var warnings strings.Builder
			cmd := exec.CommandContext(t.Context(), "man", "--warnings", "-E", "UTF-8", "-P", "cat", "-l", filepath.Join(dir, page+".1"))
			cmd.Env = append(os.Environ(), "MANWIDTH=160", "LC_ALL=C.UTF-8", "MANROFFOPT=", "GROFF_NO_SGR=1", "MAN_KEEP_FORMATTING=")
			cmd.Stderr = &warnings
			out, err := cmd.Output()
			if err != nil || warnings.Len() > 0 {
				t.Fatalf("man: %v\n%s", err, warnings.String())
			}
			text := regexp.MustCompile(".\b").ReplaceAllString(string(out), "")
			text = strings.Join(strings.Fields(text), " ")
			for _, w := range want {
				if !strings.Contains(text, w) {
					t.Errorf("the page lacks %q:\n%s", w, text)
				}
			}
		})
	}
}

// No page causes a warning. One process reads all pages.
func TestNoManualPageHasAWarning(t *testing.T) {
	t.Parallel()
	needs.Program(t, "man")
	pages, err := filepath.Glob(filepath.Join(manual(t), "*.1"))
	if err != nil || len(pages) < 30 {
		t.Fatalf("%d pages, error %v", len(pages), err)
	}
	var warnings strings.Builder
	cmd := exec.CommandContext(t.Context(), "man", append([]string{"--warnings", "-E", "UTF-8", "-P", "cat", "-l"}, pages...)...)
	cmd.Env = append(os.Environ(), "MANWIDTH=80", "LC_ALL=C.UTF-8")
	cmd.Stderr = &warnings
	if err := cmd.Run(); err != nil || warnings.Len() > 0 {
		t.Errorf("man: %v\n%s", err, warnings.String())
	}
}
