package doctor

import (
	"os"
	"strings"
)

// needsRoot marks a finding whose only reason is that this user is not root. what says what a run
// could not do. If root itself lacks a right, as it may in a container, sudo is no remedy.
func needsRoot(f Finding, what string) Finding {
	if os.Geteuid() != 0 {
		f.rootOnly = what
	}
	return f
}

// foldRights replaces the findings that needsRoot has marked by one warning. Nothing is wrong with a
// host on which an ordinary user prepares a run and starts it with sudo.
func foldRights(found []Finding) []Finding {
	var kept []Finding
	var denied []string
	for _, f := range found {
		if f.rootOnly == "" {
			kept = append(kept, f)
		} else {
			denied = append(denied, f.rootOnly)
		}
	}
	if len(denied) == 0 {
		return kept
	}
	return append(kept, Finding{
		Check: "rights", Result: Warn, Message: "a run needs more privileges than this user has",
		Hint: "start the run with sudo, so that it can " + strings.Join(denied, ", "),
	})
}
