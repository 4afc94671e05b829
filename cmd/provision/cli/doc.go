// Package cli has the commands of provision. They read flags and settings, ask a daemon or the controller, and print the result.
// Decisions belong in the packages that they call.
package cli
