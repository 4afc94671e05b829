package maintenance

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // a container may have no time zones

	"github.com/robfig/cron/v3"
)

// Cron is a recurring time: minute, hour, day of the month, month, day of the week.
type Cron struct {
	text     string
	schedule cron.Schedule
}

// fields excludes other features of the library: intervals without a fixed time, and time zones.
var fields = cron.NewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow)

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *Cron) UnmarshalText(text []byte) error {
	schedule, err := fields.Parse(withSunday(string(text)))
	if spec, ok := schedule.(*cron.SpecSchedule); err != nil || !ok || spec.Location != time.Local {
		return fmt.Errorf("%q is not a valid cron expression: write minute, hour, day of the month, month and day of the week, such as \"0 22 * * 1-5\"", text)
	}
	if schedule.Next(time.Now()).IsZero() {
		return fmt.Errorf("%q never matches: write a schedule that does, such as \"0 22 * * 1-5\"", text)
	}
	*c = Cron{string(text), schedule}
	return nil
}

// withSunday rewrites the day of the week 7, which crontab(5) allows for Sunday and the library does not.
func withSunday(text string) string {
	parts := strings.Fields(text)
	if len(parts) == 0 {
		return text
	}
	days := strings.Split(parts[len(parts)-1], ",")
	for i, day := range days {
		if first, isRange := strings.CutSuffix(day, "-7"); day == "7" || first == "7" {
			days[i] = "0"
		} else if isRange {
			days[i] = first + "-6,0"
		}
	}
	parts[len(parts)-1] = strings.Join(days, ",")
	return strings.Join(parts, " ")
}

// MarshalText implements encoding.TextMarshaler.
func (c Cron) MarshalText() ([]byte, error) { return []byte(c.text), nil }

// Duration is how long a window is open.
type Duration struct {
	text   string
	length time.Duration
}

const (
	shortest = time.Minute
	longest  = 7 * 24 * time.Hour
)

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	length, err := time.ParseDuration(string(text))
	if err != nil || length < shortest || length > longest {
		return fmt.Errorf("%q is not a duration from 1m to 168h: write it with its unit, such as 4h", text)
	}
	*d = Duration{string(text), length}
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.text), nil }

// Timeout is how long something may take. The zero Timeout says nothing.
type Timeout struct{ limit time.Duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Timeout) UnmarshalText(text []byte) error {
	limit, err := time.ParseDuration(string(text))
	if err != nil || limit <= 0 {
		return fmt.Errorf("%q is not a valid duration: write it with its unit, such as 15m", text)
	}
	t.limit = limit
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (t Timeout) MarshalText() ([]byte, error) { return []byte(t.limit.String()), nil }

// Or is the timeout, or another where it says nothing.
func (t Timeout) Or(other time.Duration) time.Duration { return cmp.Or(t.limit, other) }

// Zone is a time zone. The zero Zone is UTC.
type Zone struct{ at *time.Location }

// UnmarshalText implements encoding.TextUnmarshaler.
func (z *Zone) UnmarshalText(text []byte) error {
	at, err := time.LoadLocation(string(text))
	if err != nil || at == time.Local {
		return fmt.Errorf("%q is not a valid time zone: write an IANA name, such as Europe/Berlin", text)
	}
	z.at = at
	return nil
}

// MarshalText implements encoding.TextMarshaler.
func (z Zone) MarshalText() ([]byte, error) { return []byte(z.location().String()), nil }

func (z Zone) location() *time.Location {
	if z.at == nil {
		return time.UTC
	}
	return z.at
}
