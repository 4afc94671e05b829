// Package cli assembles the command line of provision: the tree of commands, its help, and shell completion.
// The commands are in the packages below. They read flags and settings, ask a daemon or the controller, and print the result.
// Decisions belong in the packages that they call.
package cli
