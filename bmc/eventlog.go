package bmc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/stmcginnis/gofish/schemas"
)

const (
	// lastEvents is how many entries of the event log are shown, and maxEvent limits each, in bytes.
	lastEvents = 8
	maxEvent   = 300
	// maxLogs limits the log services of a system or a manager.
	maxLogs = 32
)

// progressAndEvents returns the boot progress and the newest entries of the event log, as far as they
// can be read.
func (c *Client) progressAndEvents(ctx context.Context) (lines []string) {
	m, sys, err := c.look(ctx)
	if err != nil {
		return nil
	}
	if p := progressOf(m, sys); p.State != "" {
		lines = append(lines, c.printable(fmt.Sprintf("boot progress: %s, power %s", p.State, p.Power), maxEvent))
	}
	ctx, cancel := c.operation(ctx)
	defer cancel()
	for _, e := range c.newestEvents(ctx, c.eventLog(ctx, m.vendor, sys)) {
		if said := cmp.Or(e.Message, e.MessageID); said != "" {
			lines = append(lines, c.printable(fmt.Sprintf("event log: %s %s %s", e.Created, e.Severity, said), maxEvent))
		}
	}
	return lines
}

// eventLog returns the path of the entries, or "". The log belongs to the system or to its manager.
func (c *Client) eventLog(ctx context.Context, v vendor, sys *systemDocument) string {
	among := func(services string) string {
		paths := c.list(ctx, services, maxLogs)
		for _, name := range []string{v.eventLog, "SEL", "EventLog"} {
			if i := slices.IndexFunc(paths, func(p string) bool { return strings.EqualFold(lastElement(p), name) }); i >= 0 {
				return c.linkIn(ctx, paths[i], "Entries")
			}
		}
		return ""
	}
	if entries := among(string(sys.Logs)); entries != "" || len(sys.Links.value.Managers) == 0 {
		return entries
	}
	return among(c.linkIn(ctx, string(sys.Links.value.Managers[0]), "LogServices"))
}

// linkIn returns a link of a resource, or "".
func (c *Client) linkIn(ctx context.Context, path, property string) string {
	var links map[string]link
	c.glance(ctx, path, &links)
	return string(links[property])
}

// newestEvents returns the end of a log, the newest entry last. An iDRAC lists the newest entry first,
// and most others list it last, on the last page.
func (c *Client) newestEvents(ctx context.Context, path string) (entries []*schemas.LogEntry) {
	var page pageDocument
	if path == "" || !c.glance(ctx, path, &page) || len(page.Members) == 0 {
		return nil
	}
	members := page.Members
	count, _ := strconv.Atoi(string(page.Count))
	switch {
	case createdAt(members[0]).After(createdAt(members[len(members)-1])):
		slices.Reverse(members)
	case page.NextLink != "":
		var end pageDocument
		if !c.glance(ctx, fmt.Sprintf("%s?$skip=%d", path, max(count-lastEvents, 1)), &end) || end.NextLink != "" {
			return nil // old entries would mislead
		}
		members = end.Members
	}
	for _, raw := range members[max(len(members)-lastEvents, 0):] {
		if at := *schema[link](raw); lookup(raw, "Id") == "" && at != "" { // it is only a link
			c.glance(ctx, string(at), &raw)
		}
		entries = append(entries, schema[schemas.LogEntry](raw))
	}
	return entries
}

func createdAt(entry json.RawMessage) time.Time {
	at, _ := time.Parse(time.RFC3339, lookup(entry, "Created")) // without times, the order is the usual one
	return at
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
