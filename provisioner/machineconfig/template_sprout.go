package machineconfig

import (
	"errors"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	syntax "text/template/parse"

	"github.com/go-sprout/sprout/registry/checksum"
	"github.com/go-sprout/sprout/registry/conversion"
	"github.com/go-sprout/sprout/registry/encoding"
	"github.com/go-sprout/sprout/registry/filesystem"
	sproutslices "github.com/go-sprout/sprout/registry/slices"
	sproutstrings "github.com/go-sprout/sprout/registry/strings"
)

// topf takes its functions from sprout, which has renamed some of sprig's, and passes the main argument last.

// sproutFunctions are those of functionGroups that have another name there.
func sproutFunctions() map[string]any {
	sums, types, codes := checksum.NewRegistry(), conversion.NewRegistry(), encoding.NewRegistry()
	paths, texts := filesystem.NewRegistry(), sproutstrings.NewRegistry()

	return map[string]any{
		"toLower": texts.ToLower, "toUpper": texts.ToUpper, "toTitleCase": texts.ToTitleCase, "strSlice": sproutslices.NewRegistry().StrSlice,
		"toInt": types.ToInt, "toInt64": types.ToInt64, "toFloat64": types.ToFloat64, "toOctal": types.ToOctal,
		"base32Decode": codes.Base32Decode, "base32Encode": codes.Base32Encode, "base64Decode": codes.Base64Decode, "base64Encode": codes.Base64Encode,
		"fromJSON": codes.FromJSON, "toJSON": codes.ToJSON, "toPrettyJSON": codes.ToPrettyJSON, "toRawJSON": codes.ToRawJSON, "toYAML": codes.ToYAML,
		"adler32Sum": sums.Adler32Sum, "sha1Sum": sums.SHA1Sum, "sha256Sum": sums.SHA256Sum,
		"pathBase": paths.PathBase, "pathClean": paths.PathClean, "pathDir": paths.PathDir, "pathExt": paths.PathExt, "pathIsAbs": paths.PathIsAbs,
	}
}

func listSproutNames() []string { return slices.Sorted(maps.Keys(sproutFunctions())) }

// inSprigOrder moves the main argument of a call to its place in sprig, if its type shows that it stands last.
func inSprigOrder(name string, args []any) []any {
	last := len(args) - 1
	if last < 1 {
		return args
	}

	isKind := func(i int, kind reflect.Kind) bool { return reflect.ValueOf(args[i]).Kind() == kind }
	standsLast := func(kind reflect.Kind) bool { return isKind(last, kind) && !isKind(0, kind) }

	switch name {
	case "get", "hasKey", "pick", "omit":
		if standsLast(reflect.Map) {
			return slices.Concat(args[last:], args[:last])
		}
	case "append", "prepend", "without":
		if standsLast(reflect.Slice) {
			return slices.Concat(args[last:], args[:last])
		}
	case "regexFindAll", "regexSplit":
		if last == 2 && isKind(last, reflect.String) && !isKind(1, reflect.String) {
			return []any{args[0], args[2], args[1]}
		}
	}

	return args
}

// sproutSuffix marks a call whose types fit both libraries, and whose form is that of sprout.
const sproutSuffix = "_sprout"

// fromSprout converts the arguments of such calls.
var fromSprout = map[string]func([]any) ([]any, error){
	"regexReplaceAll":        moveReplacementLast,
	"regexReplaceAllLiteral": moveReplacementLast,
	"dig":                    addNoDefault,
}

// errAmbiguousReplacement keeps a guess out of a machine config.
var errAmbiguousReplacement = errors.New("the fixed text of regexReplaceAll may be the replacement, as in today's topf, or the text to search")

// moveReplacementLast takes the fixed text for the replacement, where sprig would only return that text or the value.
func moveReplacementLast(args []any) ([]any, error) {
	if len(args) != 3 {
		return args, nil
	}

	expression, _ := args[0].(string)
	fixed, _ := args[1].(string)

	if matcher, err := regexp.Compile(expression); err == nil && matcher.MatchString(fixed) && matcher.ReplaceAllLiteralString(fixed, "") != "" {
		return nil, errAmbiguousReplacement
	}

	return []any{args[0], args[2], args[1]}, nil
}

// addNoDefault splits the keys, and fills the place of sprig's default, unless the call has something there that is no key, such as "" or 0.
func addNoDefault(args []any) ([]any, error) {
	last := len(args) - 1
	if last < 1 {
		return args, nil
	}

	if key, _ := args[last-1].(string); key == "" {
		return args, nil
	}

	var keys []any

	for _, arg := range args[:last] {
		path, isText := arg.(string)
		if !isText {
			return args, nil
		}

		for key := range strings.SplitSeq(markDots.Replace(path), "\x00") {
			keys = append(keys, key)
		}
	}

	return append(keys, nil, args[last]), nil
}

// markDots finds the dots at which sprout splits a key (splitKeysWithEscapes in its registry/maps).
var markDots = strings.NewReplacer(`\\`, `\`, `\.`, ".", ".", "\x00")

// markSproutCall renames a command of a pipeline that has the form of sprout.
func markSproutCall(pipe *syntax.PipeNode, i int) {
	args := pipe.Cmds[i].Args

	name, isCall := args[0].(*syntax.IdentifierNode)
	if !isCall || fromSprout[name.Ident] == nil {
		return
	}

	isLiteral := func(n int) bool { return n < len(args) && args[n].Type() == syntax.NodeString }
	isMarked := isLiteral(2) && !isLiteral(3) // a fixed replacement comes before the value

	if name.Ident == "dig" {
		count := len(args) - 1 + min(i, 1) // a later command also gets the result of the one before it
		isMarked = count == 2 || i+1 < len(pipe.Cmds) && pipe.Cmds[i+1].Args[0].String() == "default"
	}

	if isMarked {
		name.Ident += sproutSuffix
	}
}

// addSproutCalls defines the marked functions. Only the files of topf get the meaning of sprout.
func (b *budget) addSproutCalls(functions map[string]any, file string) {
	for name, convert := range fromSprout {
		if functions[name] == nil {
			continue
		}

		call := b.limited(library()[name])
		functions[name+sproutSuffix] = call

		if filepath.Ext(file) == ".tpl" {
			functions[name+sproutSuffix] = func(args ...any) (any, error) {
				converted, err := convert(args)
				if err != nil {
					return nil, err
				}

				return call(converted...)
			}
		}
	}
}
