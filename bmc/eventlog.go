package bmc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/stmcginnis/gofish/schemas"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

const (
	// lastEvents is how many entries of the event log are shown, and maxEvent limits each, in bytes.
	lastEvents = 8
	maxEvent   = 300
	// searchedEvents is how many entries are read if each costs a request, or if the log has several pages.
	searchedEvents = 24
	// maxLogs limits the log services of a system or a manager.
	maxLogs = 32
)

// lastBoot is how far back LastWords reads the event log. It has room for the longest POST.
const lastBoot = time.Hour

// describeLastBoot returns the boot progress, the recent events and the active faults, as far as they can be read.
func (c *Client) describeLastBoot(ctx context.Context) (lines []string) {
	r, err := c.Examine(ctx, bmcreport.AskWhyDown(time.Now().Add(-lastBoot)))
	if err != nil {
		return nil
	}

	if r.StageName != "" {
		lines = append(lines, fmt.Sprintf("boot progress: %s, power %s", r.StageName, r.Power))
	}
	if r.Update != "" {
		lines = append(lines, "firmware update: "+r.Update)
	}

	if !r.Knows(bmcreport.TopicLog) {
		lines = append(lines, "event log: it could not be read")
	}
	for _, e := range r.Log {
		lines = append(lines, fmt.Sprintf("event log: %s %s %s", formatEventTime(e.Time), e.Severity, e.Message))
	}

	for _, f := range r.Faults {
		lines = append(lines, "fault: "+f.String())
	}

	return lines
}

func formatEventTime(at time.Time) string {
	if at.IsZero() {
		return "(undated)"
	}

	return at.UTC().Format(time.RFC3339)
}

func (e *examination) readLog(ctx context.Context) bool {
	path := e.findLog(ctx, slices.Concat(e.vendor.eventLogs, []string{"SEL", "EventLog"}))

	entries, isKnown := e.c.readLogEnd(ctx, path)
	if len(entries) > 0 {
		e.Log = selectEvents(entries, parseEventTime(lookup(e.readManager(ctx), "DateTime")), e.since)
	}

	return isKnown
}

// findLog returns the path of the entries of the first log with one of some names, or "". It belongs to the system or to its manager.
func (e *examination) findLog(ctx context.Context, names []string) string {
	search := func(services string) string {
		paths := e.c.list(ctx, services, maxLogs)

		for _, name := range names {
			i := slices.IndexFunc(paths, func(p string) bool { return strings.EqualFold(lastElement(p), name) })
			if i < 0 {
				continue
			}

			if entries := linkAt(e.c.readDocument(ctx, paths[i]), "Entries"); entries != "" {
				return entries
			}
		}

		return ""
	}

	if entries := search(string(e.sys.Logs)); entries != "" {
		return entries
	}

	return search(linkAt(e.readManager(ctx), "LogServices"))
}

// readLogEnd returns the end of a log, the newest entry last, with the times of the BMC's clock. An iDRAC lists the newest entry
// first, and most others list it last, on the last page.
func (c *Client) readLogEnd(ctx context.Context, path string) (entries []bmcreport.Entry, isKnown bool) {
	var page pageDocument
	if path == "" || !c.glance(ctx, path, &page) {
		return nil, false
	}

	members := page.Members
	count, _ := strconv.Atoi(string(page.Count))

	switch {
	case isNewestFirst(members):
		slices.Reverse(members)
	case page.NextLink != "":
		var end pageDocument
		if !c.glance(ctx, fmt.Sprintf("%s?$skip=%d", path, max(count-searchedEvents, 1)), &end) || end.NextLink != "" {
			return nil, false // old entries would mislead
		}

		members = end.Members
	}

	for i, raw := range members {
		isLink := lookup(raw, "Id") == ""
		if isLink && i >= len(members)-searchedEvents {
			raw = c.readDocument(ctx, linkAt(raw))
		}

		if entry := c.parseEvent(raw); entry.Message != "" {
			entries = append(entries, entry)
		}
	}

	return entries, ctx.Err() == nil
}

// isNewestFirst prefers the numbers of the entries, because a BMC that has just got its power dates them 1970.
func isNewestFirst(members []json.RawMessage) bool {
	if len(members) == 0 {
		return false
	}

	first := members[0]
	last := members[len(members)-1]

	firstID, errFirst := strconv.Atoi(lookup(first, "Id"))
	lastID, errLast := strconv.Atoi(lookup(last, "Id"))
	if errFirst == nil && errLast == nil {
		return firstID > lastID
	}

	return parseEventTime(lookup(first, "Created")).After(parseEventTime(lookup(last, "Created")))
}

// AMI's firmware has a code or a whole IPMI record in place of a message.
var (
	eventCode = regexp.MustCompile(`^(0x)?[0-9a-fA-F]+$`)
	eventType = regexp.MustCompile(`Event_Type : ([^,]+)`)
)

func (c *Client) parseEvent(raw json.RawMessage) bmcreport.Entry {
	entry := schema[schemas.LogEntry](raw)
	message := cmp.Or(entry.Message, entry.MessageID)
	sensor := strings.TrimSpace(string(entry.SensorType) + " sensor, " + string(entry.EntryCode))

	switch record := eventType.FindStringSubmatch(message); {
	case record != nil:
		message = sensor + ": " + record[1]
	case eventCode.MatchString(message) && entry.SensorType != "":
		message = sensor + ": code " + message
	}

	// An iLO counts a repeated event in its first entry.
	created := cmp.Or(lookup(raw, "Oem", "Hpe", "Updated"), entry.Created)

	return bmcreport.Entry{Time: parseEventTime(created), Severity: normalizeHealth(string(entry.Severity)), Message: c.printable(message, maxEvent)}
}

func parseEventTime(value string) time.Time {
	at, _ := time.Parse(time.RFC3339, value) // an iLO without a clock writes 0000-00-00

	return at
}

// selectEvents returns the entries since a time of this host, in the order of Reading.Log. The BMC's clock may be years off,
// so an entry is judged by its age on that clock. bmcNow is zero if the BMC does not tell its time.
func selectEvents(entries []bmcreport.Entry, bmcNow, since time.Time) (selected []bmcreport.Entry) {
	const unsetClock = 10 * 365 * 24 * time.Hour

	now := time.Now()
	bmcNow = cmp.Or(bmcNow, now)
	isRecent := false

	for _, entry := range entries {
		age := bmcNow.Sub(entry.Time)
		entry.Time = time.Time{}

		if isDated := age.Abs() < unsetClock; isDated { // an undated entry is as recent as the one before it
			entry.Time = now.Add(-age).Round(time.Second)
			isRecent = age <= now.Sub(since)+time.Second && age > -lastBoot
		}

		if isRecent {
			selected = slices.DeleteFunc(selected, func(earlier bmcreport.Entry) bool { return earlier.Message == entry.Message })
			selected = slices.Insert(selected, 0, entry)
		}
	}

	slices.SortStableFunc(selected, func(a, b bmcreport.Entry) int {
		return bmcreport.RankSeverity(a.Severity) - bmcreport.RankSeverity(b.Severity)
	})

	return selected[:min(len(selected), lastEvents)]
}

// printable makes one line of a BMC's text, without secrets (I9) and without codes for a terminal.
func (c *Client) printable(s string, limit int) string {
	return oneLine(strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, c.secrets.scrub(s)), limit)
}
