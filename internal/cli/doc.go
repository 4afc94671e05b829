// Package cli has the commands of provision. They read flags and settings, ask a daemon or the controller, and print the result.
// Decisions belong in the packages that they call.
//
// This area may import these packages of the module, and those below them:
//
//	internal/setup internal/jobs internal/backup internal/cluster internal/safety internal/config
//	internal/input internal/util cmd/provision provisioner bmc pxe inventory
package cli
