//go:build !linux

package system

import "syscall"

// endWithParent does nothing, because only Linux has a signal for the death of a parent.
func endWithParent(*syscall.SysProcAttr) {}
