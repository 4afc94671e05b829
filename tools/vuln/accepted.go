package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// acceptance says until when a finding is accepted, and why.
type acceptance struct {
	until  time.Time
	reason string
}

// parseAccepted reads lines of "ID DATE REASON". It skips empty lines and comments, which begin with #.
func parseAccepted(text string) (map[string]acceptance, error) {
	list := map[string]acceptance{}
	number := 0
	for line := range strings.Lines(text) {
		number++
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if len(fields) < 3 {
			return nil, fmt.Errorf("line %d: write it as ID YYYY-MM-DD REASON", number)
		}
		until, err := time.Parse(time.DateOnly, fields[1])
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		list[fields[0]] = acceptance{until, strings.Join(fields[2:], " ")}
	}
	return list, nil
}

// judgement decides which findings are errors.
type judgement struct {
	accepted map[string]acceptance
	release  bool // findings in the standard library are errors too
	now      time.Time
}

// isFatal reports whether a finding is an error if it is called and not accepted. A newer Go corrects those of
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

// report prints every finding, and returns an error if one is not accepted, or not any more.
func report(out io.Writer, found findings, by judgement) error {
	var bad []error
	for _, f := range found.sorted() {
		fixed := "no version is without it"
		if f.fixed != "" {
			fixed = "corrected in " + f.fixed
		}
		told := fmt.Sprintf("%s in %s (%s): %s\n  %s is reached from %s", f.id, f.module, fixed, f.summary, f.called, f.from)
		a, ok := by.accepted[f.id]
		switch {
		case !ok && !by.isFatal(f):
			if _, err := fmt.Fprintf(out, "%s\n  build releases with a newer Go\n", told); err != nil {
				return err
			}
		case !ok:
			bad = append(bad, fmt.Errorf("%s\n  -> use a version without it, or accept it in accepted.txt with a date and a reason", told))
		case by.now.After(a.until):
			bad = append(bad, fmt.Errorf("%s\n  -> it was accepted until %s (%s): judge it again", told, a.until.Format(time.DateOnly), a.reason))
		default:
			if _, err := fmt.Fprintf(out, "%s\n  accepted until %s: %s\n", told, a.until.Format(time.DateOnly), a.reason); err != nil {
				return err
			}
		}
	}
	if _, err := fmt.Fprintf(out, "vulnerabilities: %d known in the required modules, %d of them in code that is not called, %d called\n",
		found.checked, len(found.imported), len(found.called)); err != nil {
		return err
	}
	return errors.Join(bad...)
}
