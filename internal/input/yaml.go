package input

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"gopkg.in/yaml.v3"
)

// Document is one YAML document of a text that is not empty.
type Document struct {
	// Text is as it is written, without the separator.
	Text []byte
	// Before is the number of lines before Text. The lines of Root begin with Text.
	Before int
	// Root is nil if there is an Err.
	Root *yaml.Node
	// Err has the line in the whole text, and no file.
	Err *Error
}

// Documents yields every document of a machine config or a patch, also after an invalid one. A text from outside must have
// passed MeasureConfig.
func Documents(data []byte) iter.Seq[Document] {
	return func(yield func(Document) bool) {
		for before, part := range split(data) {
			d := Document{Text: part, Before: before}
			if d.Root, d.Err = parseOne(part, before); (d.Root != nil || d.Err != nil) && !yield(d) {
				return
			}
		}
	}
}

// separator matches the line between documents, up to any content. It ends a document everywhere, even inside of a
// block scalar (YAML 1.2, 9.1.2 c-forbidden).
var separator = regexp.MustCompile(`^---(?:[ \t]+(?:#.*)?\r?\n?|\r?\n|\r?$)`)

// split yields the parts between separators, each with the number of lines before it.
func split(data []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		begin, end, before, lines := 0, 0, 0, 0
		for line := range bytes.Lines(data) {
			if lines++; bytes.HasPrefix(line, []byte("---")) && separator.Match(line) { // on a whole config, the pattern is slow
				if !yield(before, data[begin:end]) {
					return
				}
				length := len(separator.Find(line))
				if begin, before = end+length, lines; length < len(line) { // as in `--- {a: b}`
					before--
				}
			}
			end += len(line)
		}
		yield(before, data[begin:])
	}
}

// Root returns the only YAML document of a text within the limits of its kind, or nil if it is empty.
func (t Text) Root() (*yaml.Node, error) {
	return t.Meter(nil).YAML(t.Data, 0)
}

// parseOne returns nil for a text without a document.
func parseOne(data []byte, before int) (root *yaml.Node, failure *Error) {
	defer func() {
		if recover() != nil { // the library has crashed on malformed input before (CVE-2022-28948)
			root, failure = nil, &Error{Line: before + 1, Problem: "is not valid YAML", Cause: ErrSyntax}
		}
	}()
	for decoder := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, syntaxError(err, data, before)
		case len(document.Content) == 0 || document.Content[0].Kind == yaml.ScalarNode && document.Content[0].ShortTag() == "!!null":
		case root != nil:
			return nil, &Error{Line: before + document.Content[0].Line, Problem: "has an unexpected second document", Hint: "merge the two, or remove one", Cause: ErrSyntax}
		default:
			root = document.Content[0]
		}
	}
}

var (
	linePattern   = regexp.MustCompile(`^(?:yaml: )?(?:line (\d+): )?`)
	unknownAnchor = regexp.MustCompile(`^unknown anchor '(.*)' referenced`)
)

// countedFromZero are messages for which yaml.v3 returns the previous line. Its parser counts from
// zero, and its scanner from one.
var countedFromZero = []string{
	"did not find expected ',' or", "did not find expected '-' indicator", "did not find expected <document start>",
	"did not find expected <stream-start>", "did not find expected key", "did not find expected node content",
	"found undefined tag handle", "found incompatible YAML document", "found duplicate %",
}

// syntaxError takes the line from the library's message. Only the one about an anchor has none, and quotes the text (I9).
func syntaxError(err error, data []byte, before int) *Error {
	m := linePattern.FindStringSubmatch(err.Error())
	line, _ := strconv.Atoi(m[1])
	message := strings.TrimPrefix(err.Error(), m[0])
	if line > 0 && slices.ContainsFunc(countedFromZero, func(prefix string) bool { return strings.HasPrefix(message, prefix) }) {
		line++
	}
	hint := "fix this line or the one above it; indent with spaces, not tabs"
	if anchor := unknownAnchor.FindStringSubmatch(message); anchor != nil {
		above, _, _ := bytes.Cut(data, []byte("*"+anchor[1]))
		line, message, hint = 1+bytes.Count(above, []byte("\n")), "an alias has no anchor", "define the anchor above it, or quote a value that begins with *"
	}
	return &Error{Line: before + max(line, 1), Problem: "is not valid YAML: " + message, Hint: hint, Cause: ErrSyntax}
}
