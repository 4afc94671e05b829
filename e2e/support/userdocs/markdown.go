// Package userdocs finds the snippets and command lines in the pages for users, so that tests can check them.
package userdocs

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/text"
)

// Snippet is a piece of code in a page.
type Snippet struct {
	Page    string // from the repository's root
	Section string // the heading of the second level above a block, or ""
	Line    int    // of its first line of code, from 1
	Lang    string // of a fenced block, "" when it has no label
	Text    string
	Inline  bool // `code` within a sentence
}

// Pages returns the pages for users in the repository at root: README.md and everything in docs/.
func Pages(t testing.TB, root string) []string {
	t.Helper()
	found := []string{"README.md"}
	err := filepath.WalkDir(filepath.Join(root, "docs"), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.HasSuffix(path, ".md") {
			name, _ := filepath.Rel(root, path)
			found = append(found, filepath.ToSlash(name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// Snippets returns the snippets of a page in their order.
func Snippets(t testing.TB, root, page string) []Snippet {
	t.Helper()
	return parse(page, []byte(Text(t, root, page)), 0)
}

// Text returns the text of a page.
func Text(t testing.TB, root, page string) string {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(source)
}

// parse finds the snippets of a Markdown text. before is the number of lines before the text.
func parse(page string, source []byte, before int) []Snippet {
	var all []Snippet
	var section string
	line := func(offset int) int { return before + bytes.Count(source[:offset], []byte("\n")) + 1 }
	document := goldmark.DefaultParser().Parse(text.NewReader(source))
	_ = ast.Walk(document, func(node ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := node.(type) {
		case *ast.Heading:
			if n.Level == 2 {
				section = string(n.Lines().Value(source))
			}
		case *ast.FencedCodeBlock:
			if n.Lines().Len() > 0 {
				lang, _, _ := strings.Cut(string(n.Language(source)), " ")
				all = append(all, Snippet{Page: page, Section: section, Line: line(n.Lines().At(0).Start), Lang: lang, Text: string(n.Lines().Value(source))})
			}
		case *ast.CodeBlock:
			// The indented content of a tab or an admonition is separate Markdown.
			if inner := n.Lines().Value(source); bytes.Contains(inner, []byte("```")) {
				all = append(all, parse(page, inner, line(n.Lines().At(0).Start)-1)...)
			}
		case *ast.CodeSpan:
			if code, offset := span(n, source); code != "" {
				all = append(all, Snippet{Page: page, Line: line(offset), Text: code, Inline: true})
			}
			return ast.WalkSkipChildren, nil
		}
		return ast.WalkContinue, nil
	})
	return all
}

// span returns the code of an inline snippet on one line, and its offset.
func span(n *ast.CodeSpan, source []byte) (code string, offset int) {
	var words []string
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		if segment, ok := child.(*ast.Text); ok {
			if len(words) == 0 {
				offset = segment.Segment.Start
			}
			words = append(words, strings.TrimSuffix(string(segment.Value(source)), "\n"))
		}
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " "), offset
}
