package machineconfig

import (
	"path/filepath"
	"slices"

	"github.com/go-git/go-git/v5/plumbing/format/gitattributes"
)

// hasGitFilter reports whether a .gitattributes gives a file a filter that may encrypt it, as git-crypt does. Git LFS does not.
func hasGitFilter(file string) bool {
	for _, f := range slices.Backward(readPatternFiles(filepath.Dir(file), ".gitattributes")) {
		for _, line := range slices.Backward(f.lines) {
			rule, err := gitattributes.ParseAttributesLine(line, segments(filepath.Dir(f.path)), false)
			if err != nil || rule.Pattern == nil || !rule.Pattern.Match(segments(file)) {
				continue
			}
			for _, attribute := range rule.Attributes {
				if attribute.Name() == "filter" {
					return attribute.IsValueSet() && attribute.Value() != "lfs"
				}
			}
		}
	}
	return false
}
