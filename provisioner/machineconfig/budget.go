package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"text/template"
	syntax "text/template/parse"
	"time"
)

// maxFilling is how long a template may take for one node. Useful templates take milliseconds.
const maxFilling = 5 * time.Second

// errEndless marks the error about a template that takes too long.
var errEndless = errors.New("it does not terminate")

// budget stops a template that produces too much output, or takes too long. The library has no such
// limits, and an endless loop would use all memory or processor time.
type budget struct {
	end   time.Time
	left  int // bytes
	line  int // of the loop or call that began last
	spent error
	made  float64 // bytes, by the functions of the library
}

func newBudget(patience time.Duration) *budget {
	return &budget{end: time.Now().Add(patience), left: maxConfig, line: 1}
}

// stepName is a function that a template calls at the start of each iteration of a loop, and before
// it calls another template.
const stepName = "_step"

func (b *budget) step(line int) (string, error) {
	b.line = line
	return "", b.check(0)
}

// check returns an error if a value of this size would exceed the limit.
func (b *budget) check(size int) error {
	switch {
	case b.spent != nil:
	case size > maxConfig || b.left < 0:
		b.spent = hinted{atLine{b.line, fmt.Sprintf("it renders more than %d MiB, which exceeds the Talos limit", maxConfig>>20)}, "fix the loop there"}
	case time.Now().After(b.end):
		b.spent = hinted{errors.Join(atLine{b.line, "rendering timed out after " + maxFilling.String()}, errEndless), "fix the loop there"}
	}
	return b.spent
}

// writer counts what is written to w.
func (b *budget) writer(w io.Writer) io.Writer { return &budgetWriter{b, w} }

type budgetWriter struct {
	*budget
	to io.Writer
}

func (w *budgetWriter) Write(p []byte) (int, error) {
	w.left -= len(p)
	if err := w.check(0); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}

// functions replaces the library's functions that make text, because a loop could double a value
// with each of them. It adds those of sprig that a text may use.
func (b *budget) functions(text []byte) template.FuncMap {
	bounded := func(make func(...any) string) func(...any) (string, error) {
		return func(args ...any) (string, error) {
			size := 0
			for _, arg := range args {
				size += sizeOf(arg)
			}
			if err := b.check(size); err != nil {
				return "", err
			}
			return make(args...), nil
		}
	}
	functions := template.FuncMap{
		stepName: b.step, optionalName: optional, presentName: present,
		"print": bounded(fmt.Sprint), "println": bounded(fmt.Sprintln),
		"html": bounded(template.HTMLEscaper), "js": bounded(template.JSEscaper), "urlquery": bounded(template.URLQueryEscaper),
		"printf": func(format string, args ...any) (string, error) {
			if addressVerb.MatchString(strings.ReplaceAll(format, "%%", "")) {
				return "", errors.New("it prints a memory address")
			}
			width := widest(format)
			largest := width
			for _, arg := range args {
				size := sizeOf(arg)
				if itemsIn(arg) > 0 { // each item gets the width; the estimate is too low by a small factor
					size = max(size, size/itemSize*width/itemSize)
				}
				largest = max(largest, size)
			}
			if err := b.check(len(format) + strings.Count(format, "%")*largest); err != nil {
				return "", err
			}
			return fmt.Sprintf(format, args...), nil
		},
	}
	for name, f := range library() {
		if bytes.Contains(text, []byte(name)) { // most paths and templates use none, and each costs time for every node
			functions[name] = b.limited(f)
		}
	}
	return functions
}

// addressVerb matches %p. With it, a template could give one path when it is checked, and another when
// it is used.
var addressVerb = regexp.MustCompile(`%[^a-zA-Z]*p`)

// widest returns the largest width or precision in a format. The library accepts six digits, or an
// argument.
func widest(format string) int {
	const most = 1_000_000
	digits, longest := 0, 0
	for _, c := range format {
		switch {
		case c == '*':
			return most
		case c >= '0' && c <= '9':
			digits++
		default:
			digits = 0
		}
		longest = max(longest, digits)
	}
	width := 1
	for range min(longest, 6) {
		width *= 10
	}
	return width
}

// watch adds calls of step, and the rules for missing values, to a template and to all that it defines.
func (b *budget) watch(t *template.Template) error {
	for _, each := range t.Templates() {
		if each.Tree != nil {
			if err := stepIn(each.Root); err != nil {
				return err
			}
		}
	}
	return nil
}

func stepIn(list *syntax.ListNode) error {
	if list == nil {
		return nil
	}
	var nodes []syntax.Node
	for _, node := range list.Nodes {
		var err error
		switch n := node.(type) {
		case *syntax.ActionNode:
			err = errors.Join(allowMissing(n.Pipe), checkPrinted(n))
		case *syntax.TemplateNode:
			var step syntax.Node
			step, err = stepAt(n.Line)
			nodes, err = append(nodes, step), errors.Join(err, allowMissing(n.Pipe))
		case *syntax.RangeNode:
			if err = stepInBranch(&n.BranchNode); err == nil {
				var step syntax.Node
				step, err = stepAt(n.Line)
				n.List.Nodes = append([]syntax.Node{step}, n.List.Nodes...)
			}
		case *syntax.IfNode:
			err = stepInBranch(&n.BranchNode)
		case *syntax.WithNode:
			err = stepInBranch(&n.BranchNode)
		}
		if err != nil {
			return err
		}
		nodes = append(nodes, node)
	}
	list.Nodes = nodes
	return nil
}

func stepInBranch(n *syntax.BranchNode) error {
	return errors.Join(allowMissing(n.Pipe), stepIn(n.List), stepIn(n.ElseList))
}

func stepAt(line int) (syntax.Node, error) { return call(stepName, strconv.Itoa(line)) }
