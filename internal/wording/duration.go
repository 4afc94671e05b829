package wording

import (
	"fmt"
	"time"
)

// Span returns a duration for a column or a clock, in its two largest units, such as 45s, 2m31s, 1h02m and 5d04h.
func Span(d time.Duration) string {
	d = max(d, 0).Truncate(time.Second)
	const day = 24 * time.Hour
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", d/time.Minute, d%time.Minute/time.Second)
	case d < day:
		return fmt.Sprintf("%dh%02dm", d/time.Hour, d%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%dd%02dh", d/day, d%day/time.Hour)
}

// Duration returns a duration for a sentence, in its one or two largest units, such as "4 min" and "2 h 5 min".
func Duration(d time.Duration) string {
	s := int(d / time.Second)
	switch {
	case s < 60:
		return fmt.Sprintf("%d s", max(s, 0))
	case s < 3600:
		return fmt.Sprintf("%d min", s/60)
	case s < 86400:
		return fmt.Sprintf("%d h %d min", s/3600, s/60%60)
	}
	return fmt.Sprintf("%d d %d h", s/86400, s/3600%24)
}

// Estimate is Duration for a time that is not exact. From two minutes on, it is rounded to minutes.
func Estimate(d time.Duration) string {
	if d >= 2*time.Minute {
		d = d.Round(time.Minute)
	}

	return Duration(d)
}
