package lab

import (
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/shown"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// chart is a Helm chart for the reader's CNI.
//
//go:embed chart
var chart embed.FS

// Reader follows a page of the manual, section by section. It types the commands of each sh or console block,
// compares the output that the page shows, and saves each yaml block in the file that its first line names in a comment.
type Reader struct {
	// Limit is the timeout of a command.
	Limit time.Duration
	// Answer answers the commands' questions.
	Answer func(question string) string
	// After, if set, is called after each command.
	After func(command string)

	lab *Lab
	// sections are those of all that are still to follow.
	all, sections []string
}

// LinkReadersPrograms is the function prepare of a lab with a Reader.
func LinkReadersPrograms(t testing.TB, files string) {
	t.Helper()
	for _, name := range []string{"sops", "helm"} {
		if err := os.Symlink(needs.Cached(t, name), filepath.Join(files, name)); err != nil {
			t.Fatal(err)
		}
	}
}

// NewReader gives the user what the page assumes: sops, Helm and a name in git. The test fails unless
// it follows every section that has something to type or save.
func (l *Lab) NewReader(page string) *Reader {
	l.t.Helper()
	l.Shell(fmt.Sprintf("install %[1]s/sops %[1]s/helm %s", l.Files, Bin))
	l.WriteFile("../.gitconfig", "[user]\nname = Ada\nemail = ada@example.com\n[core]\npager = cat\n")
	onlyProse := func(section string) bool { return !codeBlock.MatchString(section) }
	r := &Reader{lab: l, sections: slices.DeleteFunc(strings.Split(page, "\n## ")[1:], onlyProse)}
	r.all = slices.Clone(r.sections)
	l.t.Cleanup(func() {
		if l.t.Failed() {
			log, _ := os.ReadFile(daemonLog) // the daemon may not have started
			l.t.Logf("the daemon's log:\n%s", log[max(0, len(log)-12_000):])
		} else if len(r.sections) > 0 {
			l.t.Errorf("%d sections of the page were not followed", len(r.sections))
		}
	})
	return r
}

// CopyChart puts the chart of a CNI into a folder.
func (l *Lab) CopyChart(folder string) {
	l.t.Helper()
	l.check(fs.WalkDir(chart, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := chart.ReadFile(name)
		l.WriteFile(folder+strings.TrimPrefix(name, "chart"), string(text))
		return err
	}))
}

var codeBlock = regexp.MustCompile("(?s)```(sh|console|yaml)\n(.*?)```")

// Follow does what the next section says, which must have this heading. It returns what the terminal showed.
func (r *Reader) Follow(heading string) string {
	r.lab.t.Helper()
	section := r.Skip(heading)
	var screen strings.Builder
	for _, block := range codeBlock.FindAllStringSubmatch(section, -1) {
		if block[1] != "yaml" {
			// A failure names the section, and the line within its block.
			screen.WriteString(r.enter(userdocs.Snippet{Page: heading, Line: 1, Lang: block[1], Text: block[2]}))
			continue
		}
		comment, text, _ := strings.Cut(block[2], "\n")
		r.lab.SetKeys(strings.TrimPrefix(comment, "# "), text)
	}
	return screen.String()
}

// FollowBlock types one code block of a section, in any order, and as often as the test likes. Blocks count from 0.
// oldNew are pairs of words to replace, such as the names of nodes.
func (r *Reader) FollowBlock(heading string, block int, oldNew ...string) string {
	r.lab.t.Helper()
	hasHeading := func(section string) bool { return strings.HasPrefix(section, heading+"\n") }
	i := slices.IndexFunc(r.all, hasHeading)
	if i < 0 {
		r.lab.t.Fatalf("the page has no section %q", heading)
	}
	r.sections = slices.DeleteFunc(r.sections, hasHeading)
	found := codeBlock.FindAllStringSubmatch(r.all[i], -1)[block]
	return r.enter(userdocs.Snippet{Page: heading, Line: 1, Lang: found[1], Text: strings.NewReplacer(oldNew...).Replace(found[2])})
}

// Skip leaves out the next section, which must have this heading, and returns it.
func (r *Reader) Skip(heading string) (section string) {
	r.lab.t.Helper()
	if len(r.sections) == 0 || !strings.HasPrefix(r.sections[0], heading+"\n") {
		r.lab.t.Fatalf("the next section of the page is not %q", heading)
	}
	section, r.sections = r.sections[0], r.sections[1:]
	return section
}

const daemonLog = home + "/daemon.log"

// enter types a block in a terminal of its own, which begins in Folder. The daemon outlives it.
func (r *Reader) enter(block userdocs.Snippet) string {
	r.lab.t.Helper()
	var screen strings.Builder
	prefix := "export TERM=dumb; " // a line for each event in place of the live board
	for _, command := range userdocs.Commands(block) {
		line := command.Text
		switch {
		case strings.HasPrefix(line, "cd "):
			prefix += line + " && "
			continue
		case strings.HasPrefix(line, "sudo provision serve "):
			line = fmt.Sprintf("{ setsid -w %s </dev/null >%s 2>&1 & } && until provision reload 2>/dev/null; do kill -0 $! || exit; sleep 1; done", line, daemonLog)
		}
		out := r.lab.Type(prefix+line, r.Limit, r.Answer)
		shown.Check(r.lab.t, command, out)
		screen.WriteString(out)
		if r.After != nil {
			r.After(line)
		}
	}
	return screen.String()
}

var topKey = regexp.MustCompile(`(?m)^\w+:`)

// SetKeys edits a YAML file, which need not exist: each top-level key of text replaces the one with its name.
func (l *Lab) SetKeys(file, text string) {
	l.t.Helper()
	old, err := os.ReadFile(filepath.Join(Folder, file))
	if !os.IsNotExist(err) {
		l.check(err)
	}
	for _, key := range topKey.FindAllString(text, -1) {
		old = regexp.MustCompile("(?m)^"+key+".*\n([ -].*\n)*").ReplaceAll(old, nil)
	}
	l.WriteFile(file, string(old)+text)
}
