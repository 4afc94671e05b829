package input

import (
	"errors"
	"fmt"
)

type invalidError struct {
	key     string
	problem error
}

func (e *invalidError) Error() string { return e.key + e.problem.Error() }
func (e *invalidError) Unwrap() error { return e.problem }

// KeyErrorf returns an error whose text is the key, directly followed by the formatted problem.
func KeyErrorf(key, format string, args ...any) error {
	return &invalidError{key, fmt.Errorf(format, args...)}
}

// BelowKey puts a prefix before the key of an error from Errorf. It is for sections that do not know where they stand.
func BelowKey(prefix string, err error) error {
	invalid, hasKey := errors.AsType[*invalidError](err)
	if !hasKey {
		return err
	}
	return &invalidError{prefix + invalid.key, invalid.problem}
}

// KeyOf returns the key that an error is about, such as "dhcp.mode".
func KeyOf(err error) (key string, found bool) {
	invalid, found := errors.AsType[*invalidError](err)
	if !found {
		return "", false
	}
	return invalid.key, true
}
