package cli

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/userdocs"
)

func TestI24APrintedCommandGetsWhatItsReaderHasNeeded(t *testing.T) {
	t.Parallel()
	reader := session.Flags{Config: "my site.yaml", Server: "https://prov-1:9090", Identity: "key.txt", Sudo: true}
	reader.TakesValue = session.ListValueFlags(rootCommand(&session.App{}))
	for line, want := range map[string]string{
		"provision resume --cluster prod":             "sudo provision resume --cluster prod --config 'my site.yaml' --server https://prov-1:9090",
		"provision inventory validate":                "provision inventory validate --config 'my site.yaml'",
		"provision cluster restore prod --lost n1":    "provision cluster restore prod --lost n1 --config 'my site.yaml' --server https://prov-1:9090 --identity key.txt",
		"provision inventory list --config other.yml": "provision inventory list --config other.yml",
		"provision install --reinstall":               "provision install --reinstall",
		"provision remove":                            "provision remove",
	} {
		if got := reader.PlaceCommand(line); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

var (
	spelledCommand = regexp.MustCompile("`(provision [a-z][^`]*)`")
	// splicedCommand is one that gets a name by concatenation or by a format, and so is neither quoted nor checked.
	splicedCommand = regexp.MustCompile("`provision [a-z][^`]*%|provision [a-z][^`]*--(cluster|node) ($|%)")
)

// Fleet tests check the advice that they happen to see. This test covers the messages that none of them prints.
func TestI24EveryCommandInAMessageParsesAndNoneIsSpliced(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	checked := map[string]bool{}
	for place, text := range findStringLiterals(t, "bmc", "cmd", "internal", "inventory", "provisioner", "pxe") {
		if splicedCommand.MatchString(text) && !strings.Contains(text, "did you mean") {
			t.Errorf("%s: make the command with package advice: %s", place, text)
			continue
		}
		for _, match := range spelledCommand.FindAllStringSubmatch(text, -1) {
			line := strings.ReplaceAll(match[1], "%s", "")
			if checked[line] {
				continue
			}
			checked[line] = true
			args := fillPlaceholders(userdocs.Invocations(line, "provision")[0])
			if _, err := Parse(args); err != nil && !missingArguments.MatchString(err.Error()) {
				t.Errorf("%s: %s: %v", place, line, err)
			}
		}
	}
	if len(checked) < 30 {
		t.Errorf("only %d commands were found", len(checked))
	}
}

// findStringLiterals returns those that name a command, by their place.
func findStringLiterals(t *testing.T, folders ...string) map[string]string {
	t.Helper()
	files, found := token.NewFileSet(), map[string]string{}
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			literal, isLiteral := node.(*ast.BasicLit)
			if isLiteral && literal.Kind == token.STRING && strings.Contains(literal.Value, "provision ") {
				found[files.Position(literal.Pos()).String()], _ = strconv.Unquote(literal.Value) // the parser has accepted it
			}
		}
		return nil
	}
	for _, folder := range folders {
		if err := filepath.WalkDir(filepath.Join(repositoryRoot, folder), visit); err != nil {
			t.Fatal(err)
		}
	}
	return found
}
