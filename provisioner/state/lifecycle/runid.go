package lifecycle

import (
	"fmt"
	"time"
)

// NewRunID returns the ID of a run that begins now. IDs sort by time, and are short enough to say aloud.
func NewRunID(now time.Time) string {
	return fmt.Sprintf("%s-%04x", now.UTC().Format("20060102T150405Z"), now.Nanosecond()&0xffff)
}
