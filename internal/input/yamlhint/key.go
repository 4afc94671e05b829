package yamlhint

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

const (
	// maxTypos is the distance up to which a key of the same section is as likely as an exact one elsewhere.
	maxTypos = 2
	// maxSuggestions keeps the hint short for a key such as timeout, which many sections have.
	maxSuggestions = 3
)

var (
	withoutPunctuation = strings.NewReplacer("-", "", "_", "", ".", "")
	index              = regexp.MustCompile(`\[\d+\]`)
)

func fold(key string) string { return strings.ToLower(withoutPunctuation.Replace(key)) }

func split(path string) (section, name string) {
	dot := strings.LastIndexByte(path, '.')
	return path[:max(dot, 0)], path[dot+1:]
}

// Key returns the hint for an unknown key. section is a path such as dhcp.subnets[0], or "" for the top level.
// paths are all valid keys of the file, such as dhcp.subnets[].cidr.
func Key(section, key string, paths []string) string {
	section = index.ReplaceAllString(section, "[]")
	var here, elsewhere []string
	for _, path := range paths {
		if parent, name := split(path); parent == section {
			here = append(here, name)
		} else {
			elsewhere = append(elsewhere, path)
		}
	}
	likely, typos := misplaced(section, key, elsewhere)
	if near := Nearest(key, here); near != "" {
		path := strings.TrimPrefix(section+"."+near, ".")
		switch d := Distance(fold(key), fold(near)); {
		case len(likely) == 0 || d <= typos:
			return "did you mean " + path + "?"
		case d <= maxTypos:
			likely = append([]string{path}, likely...)
		}
	}
	switch len(likely) {
	case 0:
		return "valid keys are " + strings.Join(here, ", ")
	case 1:
		return "did you mean " + likely[0] + "? " + nesting(likely[0])
	}
	return "did you mean " + strings.Join(likely[:min(len(likely), maxSuggestions)], " or ") + "?"
}

// misplaced returns the paths that a key matches best by name or as a whole, the closest first, and with how many typos.
func misplaced(section, key string, paths []string) (best []string, typos int) {
	const lettersPerTypo = 6 // among all keys of a file, a short word is always near one
	key = fold(key)
	typos = min(len(key)/lettersPerTypo, maxTypos)
	for _, path := range paths {
		_, name := split(path)
		switch d := min(Distance(key, fold(name)), Distance(key, fold(strings.TrimPrefix(path, section+".")))); {
		case d < typos:
			best, typos = append(best[:0], path), d
		case d == typos:
			best = append(best, path)
		}
	}
	slices.SortStableFunc(best, func(a, b string) int { return cmp.Compare(steps(section, a), steps(section, b)) })
	return best, typos
}

// steps counts the levels up and down from a section to a path.
func steps(section, path string) int {
	from, to := strings.Split(section, "."), strings.Split(path, ".")
	for len(from) > 0 && len(to) > 0 && from[0] == to[0] {
		from, to = from[1:], to[1:]
	}
	return len(from) + len(to)
}

// nesting says how to write a dotted path in YAML.
func nesting(path string) string {
	section, name := split(path)
	if section == "" {
		return "It is a top-level key"
	}
	return "Nest " + name + " under " + section
}
