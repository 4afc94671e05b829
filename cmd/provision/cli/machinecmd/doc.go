// Package machinecmd has the commands for single machines: bmc, console, hold and release.
package machinecmd
