// Command provision finds the machines of an inventory through their BMCs. It boots each of them once from the
// network into the right Talos Linux, and confirms the result over the Talos API.
package main

import (
	"os"

	"github.com/talos-provision/provision/cmd/provision/cli"
)

// version is set by the linker (see Makefile). Without the Makefile, it is "dev".
var version = "dev"

func main() { os.Exit(cli.Main(version)) }
