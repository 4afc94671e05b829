package advice

import (
	"regexp"
	"strings"
)

// The API and the state hold commands only as text. This file reads that.

var (
	inlineCommand = regexp.MustCompile("`provision [a-z][^`\n]*`")
	namedCluster  = regexp.MustCompile(` --cluster |^provision cluster (backup [a-z]+|bootstrap|defrag|health|init|kubeconfig|restore|rotate) [^-]`)
)

// Runs reports whether a command line has a verb.
func Runs(line string, v Verb) bool {
	return strings.HasPrefix(line+" ", "provision "+string(v)+" ")
}

// NamesCluster reports whether a command line says which cluster it is for, as that of every Command does.
func NamesCluster(line string) bool { return namedCluster.MatchString(line) }

// EditInline passes each command of provision that stands in a sentence through edit.
func EditInline(text string, edit func(line string) string) string {
	return inlineCommand.ReplaceAllStringFunc(text, func(inline string) string {
		return "`" + edit(strings.Trim(inline, "`")) + "`"
	})
}
