// Package render writes an inventory as static files for a boot server without this program: a
// dnsmasq.conf and an iPXE script. It does no I/O.
//
// A static script can only compare values. It cannot ask a BMC, and has no state. Therefore it
// boots a node marked install: true whenever the node asks. Machines that it cannot tell apart boot
// their own disk.
package render

import (
	"fmt"
	"strings"
)

// Problem is a node that a static script cannot boot, with what to do.
type Problem struct {
	// Node is "cluster/name".
	Node string `json:"node"`
	// File is the node's own file.
	File    string `json:"file,omitempty"`
	Message string `json:"message"`
}

// String gives the problem in one line.
func (p Problem) String() string {
	where := p.File
	if where == "" {
		where = p.Node
	}
	return fmt.Sprintf("%s: %s boots its local disk: %s", where, p.Node, p.Message)
}

// comment makes text safe for a comment, as one line of printable ASCII.
func comment(s string) string {
	return strings.Map(func(c rune) rune {
		if c < ' ' || c > '~' {
			return '?'
		}
		return c
	}, s)
}
