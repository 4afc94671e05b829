package wording

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// numberedName is a name that is split at its last number.
type numberedName struct {
	prefix, suffix string
	digits         int // the length with leading zeros, or 0 if there are none
	number         int
}

// series returns a key that all names have in common if they differ only in their number.
func (n numberedName) series() numberedName {
	n.number = 0
	return n
}

// maxDigits is the length of the longest number that is folded.
const maxDigits = 9

// FoldNames returns a short hostlist for the names, such as node-[01-06,09],spare. The flag --node accepts it.
func FoldNames(names []string) string {
	padded := map[numberedName]bool{} // the series with leading zeros
	var numbered []numberedName
	var plain []string
	for _, name := range names {
		n, found := splitName(name)
		if !found {
			plain = append(plain, name)
			continue
		}
		numbered = append(numbered, n)
		if len(strconv.Itoa(n.number)) < n.digits {
			padded[n.series()] = true
		}
	}
	folded := map[numberedName][]int{}
	for _, n := range numbered {
		if !padded[n.series()] {
			n.digits = 0
		}
		folded[n.series()] = append(folded[n.series()], n.number)
	}
	for key, numbers := range folded {
		plain = append(plain, key.fold(numbers))
	}
	slices.Sort(plain)
	return strings.Join(slices.Compact(plain), ",")
}

// splitName splits a name at its last number. numbered is false if the name cannot be folded.
func splitName(name string) (n numberedName, numbered bool) {
	isDigit := func(r rune) bool { return r >= '0' && r <= '9' }
	end := strings.LastIndexFunc(name, isDigit) + 1
	start := strings.LastIndexFunc(name[:end], func(r rune) bool { return !isDigit(r) }) + 1
	if start == end || end-start > maxDigits || strings.ContainsAny(name, "[],*? ") {
		return n, false
	}
	number, err := strconv.Atoi(name[start:end])
	return numberedName{prefix: name[:start], suffix: name[end:], digits: end - start, number: number}, err == nil
}

// fold returns the hostlist of a series with these numbers.
func (n numberedName) fold(numbers []int) string {
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	if len(numbers) == 1 {
		return fmt.Sprintf("%s%0*d%s", n.prefix, n.digits, numbers[0], n.suffix)
	}
	var ranges []string
	for i := 0; i < len(numbers); {
		last := i
		for last+1 < len(numbers) && numbers[last+1] == numbers[last]+1 {
			last++
		}
		text := fmt.Sprintf("%0*d", n.digits, numbers[i])
		if last > i {
			text += fmt.Sprintf("-%0*d", n.digits, numbers[last])
		}
		ranges = append(ranges, text)
		i = last + 1
	}
	return n.prefix + "[" + strings.Join(ranges, ",") + "]" + n.suffix
}
