package session

import (
	"context"
	"errors"
	"fmt"
)

// The exit statuses are stable, because scripts depend on them.
const (
	ExitDone        = 0
	ExitFailed      = 1   // a node failed
	ExitUsage       = 2   // usage, configuration or inventory error
	ExitRefused     = 3   // refused for safety
	ExitInterrupted = 130 // interrupted; the same command continues the job
)

// ExitHeading begins the last paragraph of a command's long text, which says what its exit statuses
// mean. Many commands have one of these paragraphs.
const (
	ExitHeading   = "Exit status:"
	ExitOfReading = "\n\n" + ExitHeading + " 0 done; 2 usage, configuration or inventory error."
	ExitOfState   = "\n\n" + ExitHeading + ` 0 done; 1 the state or the daemon is unavailable; 2 usage, configuration
or inventory error.`
)

// StatusError is an error with an exit status. If its message is empty, the command has printed the reason.
type StatusError struct {
	Status  int
	message string
}

func (e *StatusError) Error() string { return e.message }

// UsageError returns the error for a mistake in the command line, the settings or the inventory.
func UsageError(format string, args ...any) error {
	return ExitWith(ExitUsage, fmt.Sprintf(format, args...))
}

// ExitStatus prints an error and returns its exit status.
func (a *App) ExitStatus(err error) int {
	if err == nil {
		return ExitDone
	}
	var status *StatusError
	if !errors.As(err, &status) {
		status = &StatusError{ExitUsage, err.Error()}
		if errors.Is(err, context.Canceled) {
			status = &StatusError{ExitInterrupted, "interrupted"}
		}
	}
	if status.message != "" {
		Say(a.ErrOut, "provision: %s\n", Lines(status.message))
	}
	a.adviseOnMissingKey(err)
	if a.Epilogue != nil {
		a.Epilogue()
	}
	return status.Status
}

// ExitWith returns an error that ends the command with a status. The message is empty if the command has printed the reason.
func ExitWith(status int, message string) error { return &StatusError{status, message} }
