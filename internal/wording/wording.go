// Package wording formats text for people, alike for the commands, the dashboard and the log: lists of nodes, command
// lines, durations, excerpts and diffs.
package wording

import (
	"regexp"
	"strings"
)

// Drained begins the message of a finished drain. Released states have nothing else that tells it from a skipped one.
const Drained = "drained"

// plainWord matches a word that a shell takes as it is.
var plainWord = regexp.MustCompile(`^[\w./:=@%+,-]+$`)

// Command returns a command line. Each word is in quotes if a shell needs them.
func Command(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		if quoted[i] = word; !plainWord.MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

// InlineCommand returns a Command as it stands in a sentence.
func InlineCommand(words ...string) string { return "`" + Command(words...) + "`" }
