package machineconfig

import (
	"math"
	"reflect"
	"regexp/syntax"
	"strings"
)

const (
	// itemSize is what an item of a list or a map counts, beside its text.
	itemSize = 16
	// maxMade limits all values that the functions of a template make, because it may keep them.
	maxMade = 256 << 20
	// stepsPerByte converts the work of a function into a size. A call cannot be interrupted, so it must be short.
	stepsPerByte = 256
)

// limited returns a function of the library that is refused before it makes or does too much.
func (b *budget) limited(f function) func(...any) (any, error) {
	return func(given ...any) (any, error) {
		args, err := f.arguments(inSprigOrder(f.name, given))
		if err != nil {
			return nil, err
		}
		cost := costOf(f.name, args)
		if b.made += cost; cost > maxConfig || b.made > maxMade {
			return nil, tooLarge(f.name)
		}
		if err := b.check(0); err != nil {
			return nil, err
		}
		return f.call(args)
	}
}

// tooLarge is the error of the function with this name.
type tooLarge string

func (t tooLarge) Error() string { return "the values for " + string(t) + " are too large" }

// costOf estimates a call by the bytes that it makes, to a small factor. A float does not overflow.
func costOf(name string, args []any) float64 {
	text := func(i int) string { s, _ := args[i].(string); return s }
	length := func(i int) float64 { return float64(len(text(i))) }
	number := func(i int) float64 { n, _ := args[i].(int); return float64(n) }
	count := func(i int, part string) float64 { return float64(strings.Count(text(i), part) + 1) }
	switch name {
	case "default", "coalesce", "empty", "required", "all", "any", "ternary", "dig", "get", "hasKey", "first", "last", "kindIs", "kindOf":
		return 0 // they make nothing
	case "repeat":
		return math.Abs(number(0)) * length(1)
	case "indent", "nindent":
		return length(1) + math.Abs(number(0))*count(1, "\n")
	case "replace":
		return length(2) + count(2, text(0))*length(1)
	case "split", "splitList", "splitn":
		return length(len(args)-1) + count(len(args)-1, text(0))*itemSize
	case "join":
		return float64(sizeOf(args[1])) + itemsIn(args[1])*length(0)
	case "until", "untilStep", "seq":
		return costOfRange(name, args)
	case "uniq":
		return float64(sizeOf(args)) * (1 + itemsIn(args[0])/itemSize)
	case "without":
		return float64(sizeOf(args)) * (1 + itemsIn(args)/itemSize)
	case "trimAll":
		return length(1) * (1 + length(0)/stepsPerByte)
	case "chunk":
		if number(0) < 1 {
			return math.Inf(1)
		}
	case "semverCompare":
		return (length(0) + length(1)) * stepsPerByte
	case "regexFind", "regexMatch":
		return costOfMatch(text(0), length(1))
	case "regexFindAll", "regexSplit": // the search for each match may read to the end
		return costOfMatch(text(0), length(1)*length(1)/2) + length(1)*itemSize
	case "regexReplaceAll", "regexReplaceAllLiteral":
		return costOfMatch(text(0), length(1)*length(1)/2) + (length(1)+1)*(length(2)+1)
	}
	return float64(sizeOf(args))
}

// costOfRange also refuses numbers at which the library's counter would overflow, and so never end.
func costOfRange(name string, args []any) float64 {
	n := make([]float64, 0, len(args))
	for _, arg := range args {
		i, _ := arg.(int)
		if n = append(n, float64(i)); math.Abs(float64(i)) > 1<<48 {
			return math.Inf(1)
		}
	}
	switch {
	case len(n) == 1:
		n = append(n[:0], 0, n[0], 1)
	case len(n) == 2:
		n = append(n, 1)
	case len(n) != 3:
		return 0
	case name == "seq":
		n[1], n[2] = n[2], n[1]
	}
	return math.Abs(n[1]-n[0]) / max(math.Abs(n[2]), 1) * itemSize
}

// costOfMatch is for a regular expression that reads a number of bytes.
func costOfMatch(expression string, bytes float64) float64 {
	const longest = 1000
	if len(expression) > longest {
		return math.Inf(1)
	}
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return 0 // the function fails
	}
	return instructions(parsed) * (itemSize + bytes/stepsPerByte)
}

func instructions(r *syntax.Regexp) float64 {
	sum := 1.0
	if r.Op == syntax.OpLiteral {
		sum = float64(len(r.Rune))
	}
	for _, sub := range r.Sub {
		sum += instructions(sub)
	}
	return sum * float64(max(1, r.Min, r.Max))
}

func itemsIn(value any) float64 {
	if v := reflect.ValueOf(value); v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return float64(v.Len())
	}
	return 0
}

// sizeOf returns about how many bytes a value has as indented text. It stops above the limit and makes no text, because
// lists may contain each other many times.
func sizeOf(value any) int {
	size := 0
	var add func(v reflect.Value, indent int)
	add = func(v reflect.Value, indent int) {
		if v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		switch v.Kind() {
		case reflect.String:
			size += v.Len() + strings.Count(v.String(), "\n")*indent
		case reflect.Slice:
			for i := 0; i < v.Len() && size <= maxConfig; i++ {
				size += itemSize + indent
				add(v.Index(i), indent+len(Indentation))
			}
		case reflect.Map:
			for i := v.MapRange(); size <= maxConfig && i.Next(); {
				size += itemSize + indent + i.Key().Len()
				add(i.Value(), indent+len(Indentation))
			}
		default:
			size += itemSize
		}
	}
	add(reflect.ValueOf(value), 0)
	return size
}
