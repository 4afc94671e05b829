package store

import "sync/atomic"

// A test can interrupt the program at an exact step. Only test binaries set this hook.

// afterStateWrite is global, because a test only controls the start of the process that it interrupts.
var afterStateWrite atomic.Pointer[func()]

// SetAfterStateWrite sets the hook of AfterStateWrite.
func SetAfterStateWrite(hook func()) { afterStateWrite.Store(&hook) }

// AfterStateWrite is called when a transaction of the state file has ended.
func AfterStateWrite() {
	if hook := afterStateWrite.Load(); hook != nil {
		(*hook)()
	}
}
