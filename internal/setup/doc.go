// Package setup is the area for writing an operator's repository: the inventory, the patches and secrets of a new,
// adopted or migrated cluster, and the files that a host needs. Nothing here changes a machine.
//
// This area may import these packages of the module, and those below them:
//
//	internal/config internal/input internal/util internal/backup/agekeys internal/safety/reach
//	provisioner/discovery provisioner/install provisioner/kubernetes provisioner/machineconfig
//	provisioner/store provisioner/talos provisioner/upgrade
//	cmd/provision/settings inventory pxe/bootfile
package setup
