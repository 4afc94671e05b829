// Command guest is the part of the Talos lab that runs in a node's namespaces. It is the first
// process of a boot, and under the name runc it wraps the real runc. Under the name init it is
// the first process of a virtual machine.
package main

import (
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	run := boot
	switch filepath.Base(os.Args[0]) {
	case "runc":
		run = wrapRunc
	case "init":
		run = loadModules
	}
	// All end in an exec, so they only return after an error.
	fmt.Fprintln(os.Stderr, "guest:", run(os.Args[1:]))
	os.Exit(1)
}
