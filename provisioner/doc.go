// Package provisioner is the root of the controller, whose parts are the packages below it. install takes machines
// to Ready, upgrade changes running clusters, daemon runs both as jobs, host assembles a daemon, and web serves its API.
// docs/contributing/architecture.md has the whole tree.
//
// The names of this package are aliases of those in [install], for programs that import the installer from here.
package provisioner
