// Package commandline knows which kernel arguments an iPXE script can contain. iPXE splits a line
// at white space, ends a command at ||, && and ;, ignores everything after a word that begins with
// #, and expands ${…}. It has no quotes (ipxe src/core/exec.c).
package commandline

import (
	"fmt"
	"slices"
	"strings"
)

const (
	// Initramfs is the name of the initramfs inside iPXE.
	Initramfs = "initramfs.xz"
	// Initrd tells a UEFI kernel which of iPXE's images is its initramfs. Without it, Linux panics
	// because it has no root (coreos/bugs#1239, typhoon#613). BIOS ignores it, so it is always
	// added.
	Initrd = "initrd=" + Initramfs
	// Max is the room that Linux has for its command line, in bytes and with the NUL at the end
	// (COMMAND_LINE_SIZE). The kernel cuts a longer line off.
	Max = 2048
)

// operators are words that end a command.
var operators = []string{"||", "&&", ";"}

// Unfit is an argument that a script cannot contain.
type Unfit struct {
	Arg string
	Why string // completes the sentence: it contains ARG, WHY
	Fix string
}

// Error implements error.
func (u *Unfit) Error() string {
	return fmt.Sprintf("kernelArgs contain %q, %s: %s", u.Arg, u.Why, u.Fix)
}

// Word returns an argument in the form for a script, or an *Unfit.
func Word(arg string) (string, error) {
	word := encodeVariables(arg)
	switch {
	case slices.Contains(operators, word):
		return "", &Unfit{arg, "which ends the command in iPXE", "remove it"}
	case strings.HasPrefix(word, "#"):
		return "", &Unfit{arg, "which starts a comment in iPXE", "remove it"}
	case strings.Contains(word, "${"):
		return "", &Unfit{arg, "in which iPXE would replace ${", "write the value itself"}
	case strings.ContainsFunc(word, func(c rune) bool { return c <= ' ' || c > '~' }):
		return "", &Unfit{arg, "which is not printable ASCII and does not reach the kernel", "remove it"}
	}
	return word, nil
}

// InScript returns a command line as one line for a script, with the argument for the initramfs.
func InScript(args string) (string, error) {
	words := []string{Initrd}
	for _, arg := range strings.FieldsFunc(args, func(c rune) bool { return c == ' ' || c == '\t' }) {
		word, err := Word(arg)
		if err != nil {
			return "", err
		}
		words = append(words, word)
	}
	line := strings.Join(words, " ")
	if len(line) >= Max { // the kernel also counts the NUL at the end
		return "", fmt.Errorf("the kernel command line has %d bytes, and the kernel limit is %d: shorten kernelArgs", len(line), Max-1)
	}
	return line, nil
}

// encodeVariables protects Talos' own ${uuid}, ${serial}, ${mac}, … in the query of talos.config=.
// Talos decodes the query before it replaces them, and iPXE does not recognise the encoded form.
func encodeVariables(word string) string {
	path, query, found := strings.Cut(word, "?")
	if !found || !strings.HasPrefix(word, "talos.config=") {
		return word
	}
	return path + "?" + strings.NewReplacer("${", "%24%7B", "}", "%7D").Replace(query)
}
