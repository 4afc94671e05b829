package bmc

import (
	"context"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// examine reads the power and the event log. IPMI has no standard way to show the other topics.
func (c lan) examine(ctx context.Context, q bmcreport.Query) (r bmcreport.Reading, err error) {
	if slices.Contains(q.Topics, bmcreport.TopicStage) {
		_, sys, err := c.system(ctx)
		if err != nil {
			return r, err
		}

		r.Power = string(sys.PowerState)
	}

	if !slices.Contains(q.Topics, bmcreport.TopicLog) {
		return r, nil
	}

	if r.Log, err = c.readLog(ctx, q.Since); err != nil {
		c.log.DebugContext(ctx, "skipping the event log", "reason", err)
	} else {
		r.Known = []bmcreport.Topic{bmcreport.TopicLog}
	}

	return r, nil
}

func (c lan) readLog(ctx context.Context, since time.Time) ([]bmcreport.Entry, error) {
	events, err := c.bmc().LastEvents(ctx, searchedEvents)
	if err != nil || len(events) == 0 {
		return nil, err
	}

	bmcNow, err := c.bmc().LogTime(ctx)
	if err != nil {
		return nil, err
	}

	entries := make([]bmcreport.Entry, 0, len(events))
	for _, e := range events {
		entries = append(entries, bmcreport.Entry{Time: e.Time, Severity: normalizeHealth(string(e.Severity)), Message: c.printable(e.Text, maxEvent)})
	}

	return selectEvents(entries, bmcNow, since), nil
}
