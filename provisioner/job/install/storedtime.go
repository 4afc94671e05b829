package install

import "time"

// remaining returns how much is left of a span that began at a stored time, by the clock of this
// host. A time in the future was written before the clock was set back. Then the span begins now,
// so that nobody waits for years.
func remaining(since time.Time, span time.Duration) time.Duration {
	if since.IsZero() {
		return 0
	}
	elapsed := time.Since(since)
	if elapsed < 0 {
		return span
	}
	return max(span-elapsed, 0)
}

// past returns a stored time, or now if it is in the future. Such a time was written before the
// clock was set back.
func past(stored time.Time) time.Time {
	if now := time.Now(); stored.After(now) {
		return now
	}
	return stored
}
