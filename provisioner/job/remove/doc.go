// Package remove takes nodes out of a running cluster, and wipes their data disks. It also supplies the guards that
// protect a working node before it is reinstalled.
package remove
