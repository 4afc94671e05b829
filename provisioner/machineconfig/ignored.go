package machineconfig

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/format/gitignore"
)

// ignoreFile is a .gitignore. A checkout lacks the files that git ignores, so these lines are all that it knows of them.
type ignoreFile struct {
	path  string // absolute
	lines []string
}

func newIgnoreFile(path string, data []byte) ignoreFile {
	return ignoreFile{path, strings.FieldsFunc(string(data), func(r rune) bool { return r == '\n' || r == '\r' })}
}

// ignoreFiles are those that apply to a folder, from the root of the repository downwards.
type ignoreFiles []ignoreFile

// ignoresOf reads the .gitignore files in and above a folder, which need not exist. It needs no repository, because a
// daemon's checkout is none.
func ignoresOf(folder string) ignoreFiles { return readPatternFiles(folder, ".gitignore") }

func readPatternFiles(folder, name string) []ignoreFile {
	var files ignoreFiles
	for dir := absolute(folder); ; dir = filepath.Dir(dir) {
		path := filepath.Join(dir, name)
		if data, err := readFile(path); err == nil {
			files = append(files, newIgnoreFile(path, data))
		}
		if _, err := os.Lstat(filepath.Join(dir, ".git")); err == nil || dir == filepath.Dir(dir) {
			slices.Reverse(files)
			return files
		}
	}
}

func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

func segments(path string) []string {
	return strings.FieldsFunc(absolute(path), func(r rune) bool { return r == filepath.Separator })
}

// cover reports whether git ignores a path. Nothing below an ignored folder can be included again.
func (files ignoreFiles) cover(path string, isDir bool) bool {
	names := segments(path)
	for i := range names {
		if files.exclude(names[:i+1], isDir || i < len(names)-1) {
			return true
		}
	}
	return false
}

// exclude asks the last line that matches a path itself. go-git also matches what is below, so "!folder/" would include it all.
func (files ignoreFiles) exclude(path []string, isDir bool) bool {
	above := path[:len(path)-1]
	for _, f := range slices.Backward(files) {
		domain := segments(filepath.Dir(f.path))
		if len(domain) > len(above) || !slices.Equal(domain, above[:len(domain)]) {
			continue
		}
		for _, line := range slices.Backward(f.lines) {
			p := gitignore.ParsePattern(line, domain)
			if !strings.Contains(strings.TrimRight(line, "/ "), "/") { // a name, at any depth
				p = gitignore.ParsePattern(line, above)
			}
			result := p.Match(path, isDir)
			if result != gitignore.NoMatch && !strings.HasPrefix(line, "#") && (strings.Contains(line, "**") || p.Match(above, true) != result) {
				return result == gitignore.Exclude
			}
		}
	}
	return false
}

// GitIgnores reports whether a .gitignore in or above the folder of a file covers it.
func GitIgnores(file string) bool { return ignoresOf(filepath.Dir(file)).cover(file, false) }

// isIgnored reports whether git ignores a file, which is how a repository says that it is secret.
func (s Source) isIgnored(file string) bool {
	files := ignoresOf(filepath.Dir(file))
	for files.cover(file, false) {
		if !files.cover(s.Inventory, true) {
			return true
		}
		files = files[1:] // it belongs to a project around ours, such as one that ignores the daemon's checkouts
	}
	return false
}

// namedFile is a file that a line of a .gitignore names without wildcards.
type namedFile struct {
	path, by, line string
}

var (
	literalLine = regexp.MustCompile(`^(?:[^\\*?\[#!]|\\.)(?:[^\\*?\[]|\\.)*$`)
	escaped     = regexp.MustCompile(`\\(.)`)
)

// named returns the ignored files below a folder that are named one by one, as `cluster adopt` names them.
func (files ignoreFiles) named(folder string) []namedFile {
	var found []namedFile
	below := absolute(folder) + string(filepath.Separator)
	for _, f := range files {
		for _, line := range f.lines {
			line = strings.TrimRight(line, " ")
			name := line
			if strings.Contains(line, `\`) {
				name = escaped.ReplaceAllString(line, "$1")
			}
			path := filepath.Join(filepath.Dir(f.path), name)
			if strings.HasPrefix(path, below) && isPatchName(filepath.Base(path)) && literalLine.MatchString(line) && !slices.Contains(f.lines, "!"+line) {
				found = append(found, namedFile{path, f.path, line})
			}
		}
	}
	return found
}
