package derive

import (
	"strings"
	"unicode"
)

// templateNames gives a template to the units that differ between nodes only by each node's own name. That takes two
// nodes: on one, the name may mean that very machine, such as a log server, or be a common word.
func templateNames(byNode [][]unit) {
	alike := map[string][]*unit{}
	for _, units := range byNode {
		for i, u := range units {
			signature := u.withNameTemplate().signature()
			literal := vote{unit: u, signature: u.signature()}
			if signature != literal.signature && !literal.needsAll() { // a disk is never guessed (I16), and a secret patch is no template
				alike[signature] = append(alike[signature], &units[i])
			}
		}
	}
	for _, units := range alike {
		for _, u := range units {
			u.values.named = len(units) > 1
		}
	}
}

func (u unit) withNameTemplate() unit {
	u.values.named = true
	return u
}

// replaceWord replaces a word wherever no letter or digit touches it, so that n1 is found in api-n1, and not in n10.
func replaceWord(text, word, instead string) string {
	var replaced strings.Builder
	for i := 0; i < len(text); {
		if word != "" && strings.HasPrefix(text[i:], word) && !isAlphanumericAt(text, i-1) && !isAlphanumericAt(text, i+len(word)) {
			replaced.WriteString(instead)
			i += len(word)
		} else {
			replaced.WriteByte(text[i])
			i++
		}
	}
	return replaced.String()
}

func isAlphanumericAt(text string, i int) bool {
	return i >= 0 && i < len(text) && unicode.In(rune(text[i]), unicode.Letter, unicode.Digit)
}
