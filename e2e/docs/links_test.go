package docs

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// productFiles returns the text of the binary's Go files and HTML templates by path.
func productFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, dir := range []string{"bmc", "cmd", "internal", "inventory", "provisioner", "pxe"} {
		err := filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !slices.Contains([]string{".go", ".html"}, filepath.Ext(path)) || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			files[path] = string(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

var notInAnchor = regexp.MustCompile(`[^\w -]`)

func anchorOf(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// anchorsOf returns the anchors that GitHub gives the headings of a page.
func anchorsOf(text string) (anchors []string) {
	for _, heading := range regexp.MustCompile(`(?m)^#+ (.+)$`).FindAllStringSubmatch(text, -1) {
		anchors = append(anchors, anchorOf(heading[1]))
	}
	return anchors
}

func TestThePagesAndAnchorsThatMessagesLinkToExist(t *testing.T) {
	t.Parallel()
	pages, link, count := userdocs.Pages(t, root), regexp.MustCompile(`(?:ManualURL\(|\{\{docs )"([^"#]+)#?([^"]*)"`), 0
	for path, text := range productFiles(t) {
		for _, match := range link.FindAllStringSubmatch(text, -1) {
			count++
			switch page, anchor := "docs/"+match[1], match[2]; {
			case !slices.Contains(pages, page):
				t.Errorf("%s links to %s, which does not exist", path, page)
			case anchor != "" && !slices.Contains(anchorsOf(userdocs.Text(t, root, page)), anchor):
				t.Errorf("%s links to #%s, which is no heading of %s", path, anchor, page)
			}
		}
	}
	if count < 20 {
		t.Errorf("only %d links were found", count)
	}
}

func TestNoMessageNamesAPageByItsPath(t *testing.T) {
	t.Parallel()
	page := regexp.MustCompile(`docs/[\w/-]+\.md`)
	for path, text := range productFiles(t) {
		if filepath.Ext(path) != ".go" || !page.MatchString(text) {
			continue
		}
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(text)), []byte(text), nil, 0)
		for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
			if kind == token.STRING && page.MatchString(literal) {
				t.Errorf("%s names %s, which an installed binary lacks: use wording.ManualURL", path, page.FindString(literal))
			}
		}
	}
}
