package advice

import (
	"regexp"
	"strings"
)

// The API and the state hold commands only as text. This file reads that.

var (
	inlineCommand = regexp.MustCompile("`provision [a-z][^`\n]*`")
	// inlineOrQuoted also matches what Quote returns, even if a view has cut off its end.
	inlineOrQuoted = regexp.MustCompile("“[^”]*”|“.*|" + inlineCommand.String())
	namedCluster   = regexp.MustCompile(` --cluster |^provision cluster (backup [a-z]+|bootstrap|defrag|health|init|kubeconfig|restore|rotate) [^-]`)
)

// Runs reports whether a command line has a verb.
func Runs(line string, v Verb) bool {
	return strings.HasPrefix(line+" ", "provision "+string(v)+" ")
}

// NamesCluster reports whether a command line says which cluster it is for, as that of every Command does.
func NamesCluster(line string) bool { return namedCluster.MatchString(line) }

// Quote returns a person's words for use in a sentence. If they contain a command, quotation marks keep it from EditInline.
func Quote(words string) string {
	if !inlineCommand.MatchString(words) {
		return words
	}

	return "“" + words + "”"
}

// EditInline passes each command of provision that stands in a sentence through edit, except those in a quotation.
func EditInline(text string, edit func(line string) string) string {
	return inlineOrQuoted.ReplaceAllStringFunc(text, func(inline string) string {
		if !strings.HasPrefix(inline, "`") {
			return inline
		}

		return "`" + edit(strings.Trim(inline, "`")) + "`"
	})
}
