// Package undertest chooses the build of a program that a test starts.
package undertest

import (
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/programs"
)

// BuildProgram returns the path of provision or bootserver. The program has the race detector if the test has it.
func BuildProgram(name string) (path string, err error) {
	if needs.Race {
		return programs.Race(name)
	}
	return programs.Plain(name)
}
