package lifecycle

import (
	"fmt"
	"strconv"
	"strings"
)

// Share is a number of nodes, or a percentage of all nodes. The zero Share is no limit.
type Share struct {
	Count, Percent int
}

// ParseShare reads a text such as "3" or "25%". An empty text is the zero Share.
func ParseShare(text string) (Share, error) {
	if text == "" {
		return Share{}, nil
	}
	digits, percent := strings.CutSuffix(text, "%")
	n, err := strconv.Atoi(digits)
	switch {
	case err != nil:
		return Share{}, fmt.Errorf("%q is not a valid number of nodes: use 3 or 10%%", text)
	case n < 1 || percent && n > 100:
		return Share{}, fmt.Errorf("%q is out of range: 1 or more nodes, 1%% to 100%%", text)
	case percent:
		return Share{Percent: n}, nil
	}
	return Share{Count: n}, nil
}

// Of returns the share of a number of nodes, rounded down. It is at least one.
func (s Share) Of(total int) int {
	if s.Percent > 0 {
		return max(total*s.Percent/100, 1)
	}
	return max(s.Count, 1)
}

// Reached reports whether a part of all nodes is at least the share. The zero Share is never reached.
func (s Share) Reached(nodes, all int) bool {
	switch {
	case s == Share{} || nodes == 0:
		return false
	case s.Percent > 0:
		return nodes*100 >= s.Percent*all
	}
	return nodes >= s.Count
}

// String returns the text that ParseShare reads.
func (s Share) String() string {
	switch {
	case s.Percent > 0:
		return strconv.Itoa(s.Percent) + "%"
	case s.Count > 0:
		return strconv.Itoa(s.Count)
	}
	return ""
}
