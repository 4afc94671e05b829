package maintenance_test

import (
	"testing"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory/maintenance"
)

func windows(t *testing.T, text string) maintenance.Windows {
	t.Helper()
	var w maintenance.Windows
	if err := yaml.Unmarshal([]byte(text), &w); err != nil {
		t.Fatal(err)
	}
	if err := w.Check(); err != nil {
		t.Fatal(err)
	}
	return w
}

func at(t *testing.T, text string) time.Time {
	t.Helper()
	when, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return when
}

func TestAWindowIsOpenFromItsBeginningUntilItsDurationIsOver(t *testing.T) {
	const (
		nights   = `[{cron: "0 22 * * 1-5", duration: 6h}]`
		berlin   = `[{cron: "0 22 * * 1-5", duration: 6h, timeZone: Europe/Berlin}]`
		overlaps = `[{cron: "0 * * * *", duration: 90m}]`
		skipped  = `[{cron: "0 2 28 3 *", duration: 4h, timeZone: Europe/Berlin}]` // there is no 02:00 on that day in 2027
		weekend  = `[{cron: "0 6 * * 6-7", duration: 1h}]`
		sunday   = `[{cron: "0 6 * * 7", duration: 1h}]`
		both     = `[{cron: "0 22 * * 1-5", duration: 6h}, {cron: "0 3 * * 6", duration: 1h}]`
	)
	for _, test := range []struct {
		windows, now, opens string // opens is "" where a window is open
	}{
		{nights, "2026-12-22T21:59:59Z", "2026-12-22T22:00:00Z"},
		{nights, "2026-12-22T22:00:00Z", ""},
		{nights, "2026-12-23T03:59:59Z", ""},
		{nights, "2026-12-23T04:00:00Z", "2026-12-23T22:00:00Z"},
		{nights, "2026-12-26T12:00:00Z", "2026-12-28T22:00:00Z"}, // a Saturday
		{berlin, "2026-12-22T21:00:00Z", ""},                     // in winter, one hour before UTC
		{berlin, "2026-07-01T19:59:00Z", "2026-07-01T20:00:00Z"}, // in summer, two hours before UTC
		{overlaps, "2026-12-22T21:59:59Z", ""},
		{both, "2026-12-26T03:30:00Z", ""},
		{both, "2026-12-26T04:00:00Z", "2026-12-28T22:00:00Z"},
		{skipped, "2026-12-22T12:00:00Z", "2027-03-28T03:00:00+02:00"},
		{skipped, "2027-03-28T06:59:00+02:00", ""},
		{skipped, "2027-03-28T07:00:00+02:00", "2028-03-28T02:00:00+02:00"},
		{weekend, "2026-12-26T12:00:00Z", "2026-12-27T06:00:00Z"},
		{sunday, "2026-12-22T12:00:00Z", "2026-12-27T06:00:00Z"},
		{`[]`, "2026-12-22T12:00:00Z", ""},
	} {
		open, opens := windows(t, test.windows).At(at(t, test.now))
		if open != (test.opens == "") || !open && !opens.Equal(at(t, test.opens)) {
			t.Errorf("%s at %s: open %t, opens %s; want it to open at %q", test.windows, test.now, open, opens, test.opens)
		}
	}
}

func TestAWindowThatCannotBeMeantIsRefused(t *testing.T) {
	for _, text := range []string{
		`[{cron: "22:00", duration: 6h}]`, `[{cron: "@every 1h", duration: 6h}]`, `[{cron: "CRON_TZ=Europe/Berlin 0 22 * * *", duration: 6h}]`,
		`[{cron: "0 0 30 2 *", duration: 6h}]`, `[{cron: "0 22 * * *", duration: 6}]`, `[{cron: "0 22 * * *", duration: 8000h}]`,
		`[{cron: "0 22 * * *", duration: 6h, timeZone: CEST+1}]`, `[{cron: "0 22 * * *", duration: 6h, timeZone: Local}]`,
		`[{cron: "0 22 * * *"}]`, `[{duration: 6h}]`,
	} {
		var w maintenance.Windows
		if err := yaml.Unmarshal([]byte(text), &w); err == nil && w.Check() == nil {
			t.Errorf("%s is taken", text)
		}
	}
}
