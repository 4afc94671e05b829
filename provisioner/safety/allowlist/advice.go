package allowlist

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// Remedy says how the allowlist of a daemon is changed.
type Remedy struct {
	// File is the settings file that the daemon has read.
	File string
	// Allow says how to allow what the newest commit needs. It is empty unless the file was generated.
	Allow string
	// Reload is the command that makes the daemon check the commit again.
	Reload string
}

// advise returns the hint for a value that an entry of the allowlist can permit.
func (r Remedy) advise(f field, entry string) string {
	if r.Allow != "" {
		return "if everyone with push access may use it, " + r.Allow
	}
	return fmt.Sprintf("if everyone with push access may use it, add %s; or set serve.git.verifyKeys", r.place(f, entry))
}

func (r Remedy) place(f field, entry string) string {
	text := fmt.Sprintf("%s to %s under serve.git.allow in %s", entry, f.path, r.file())
	if r.Reload != "" {
		text += ", and run `" + r.Reload + "`"
	}
	return text
}

func (r Remedy) file() string { return cmp.Or(r.File, "the daemon's settings") }

// secretWord matches the name of a flag or a variable whose value may be a secret.
var secretWord = regexp.MustCompile(`(?i)pass|token|secret|key|auth|credential|literal|^--set|^-[Hpu]$`)

const hidden = "[hidden]"

// shown returns a value for messages. Only a bootstrap step is shown with its arguments, because they change with a chart's
// version. The other programs fetch secrets or call services, so their arguments may be secrets too (I9).
func (f field) shown(v value) string {
	if f.kind != program || !strings.HasPrefix(f.path, "bootstrap.") {
		return v.written
	}
	words := slices.Clone(v.words)
	for i := 1; i < len(words); i++ {
		name, _, assigns := strings.Cut(words[i], "=")
		before := v.words[i-1]
		follows := strings.HasPrefix(before, "-") && !strings.Contains(before, "=") && secretWord.MatchString(before)
		switch {
		case strings.Contains(words[i], "://") && strings.ContainsAny(words[i], "@?"), strings.ContainsAny(words[i], " \n"):
			words[i] = hidden
		case follows && (!assigns || !strings.HasPrefix(before, "--set")):
			words[i] = hidden
		case assigns && (follows || secretWord.MatchString(name)):
			words[i] = name + "=" + hidden
		}
	}
	return strings.Join(words, " ")
}

// Added describes the programs, variables and registries that the nodes name, and that need an entry beyond these. It
// leaves out files, whose entries depend on the daemon's host.
func (a Allowed) Added(repository, folder string, nodes []inventory.Node) (lines []string) {
	named := slices.DeleteFunc(slices.Clone(fields), func(f field) bool { return !slices.Contains([]kind{program, variable, registry}, f.kind) })
	a.eachRefused(named, repository, folder, nodes, func(f field, _ node, v value) {
		if entry := f.kind.entry(v, repository, ""); entry != "" && !slices.Contains(a[f.path], entry) {
			lines = append(lines, f.path+": "+f.shown(v))
		}
	})
	return slices.Compact(slices.Sorted(slices.Values(lines)))
}
