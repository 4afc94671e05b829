package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// judgement decides which findings are errors.
type judgement struct {
	release bool // findings in the standard library are errors too
}

// isFatal reports whether a finding is an error if it is called. A newer Go corrects those of
// the standard library without a change of the code. Therefore they are errors only for a release.
func (by judgement) isFatal(f finding) bool {
	return by.release || !strings.HasPrefix(f.module, "stdlib@")
}

// reportImports prints the result of a scan of imports that has no fatal finding.
func reportImports(out io.Writer, found findings) error {
	text := fmt.Sprintf("vulnerabilities: %d known in the required modules, %d of them in imported packages\n", found.checked, len(found.packages))
	if ids := slices.Sorted(maps.Keys(found.packages)); len(ids) > 0 {
		text += "  all are in the standard library, so build releases with a newer Go: " + strings.Join(ids, ", ") + "\n"
	}
	_, err := io.WriteString(out, text)
	return err
}

// report prints every finding, and returns an error if one is fatal.
func report(out io.Writer, found findings, by judgement) error {
	var bad []error
	for _, f := range found.sorted() {
		fixed := "no version is without it"
		if f.fixed != "" {
			fixed = "corrected in " + f.fixed
		}
		told := fmt.Sprintf("%s in %s (%s): %s\n  %s is reached from %s", f.id, f.module, fixed, f.summary, f.called, f.from)
		if by.isFatal(f) {
			bad = append(bad, fmt.Errorf("%s\n  -> use a version without it, or stop calling it", told))
		} else if _, err := fmt.Fprintf(out, "%s\n  build releases with a newer Go\n", told); err != nil {
			return err
		}
	}
	if _, err := fmt.Fprintf(out, "vulnerabilities: %d known in the required modules, %d of them in code that is not called, %d called\n",
		found.checked, len(found.imported), len(found.called)); err != nil {
		return err
	}
	return errors.Join(bad...)
}
