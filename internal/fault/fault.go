// Package fault turns a panic into an error, so that a fault in one job does not end the daemon.
package fault

import (
	"fmt"
	"runtime"
	"strings"
)

// Recover must be deferred. After a panic, it sets the error. The error names the place, but no arguments of calls,
// because these may be secrets (I9).
func Recover(err *error) {
	if value := recover(); value != nil {
		*err = fmt.Errorf("internal error in %s: %v; please report it", place(), value)
	}
}

// place returns the function and line of the panic.
func place() string {
	const skipped = 3 // Callers, place and Recover
	var calls [16]uintptr
	frames := runtime.CallersFrames(calls[:runtime.Callers(skipped, calls[:])])
	for {
		frame, more := frames.Next()
		if !more || !strings.HasPrefix(frame.Function, "runtime.") {
			return fmt.Sprintf("%s:%d", frame.Function, frame.Line)
		}
	}
}

// Text returns the message of an error, or "" for nil.
func Text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
