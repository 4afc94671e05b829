package bmc

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// examineTime limits a reading. The topics that it has not reached are unknown.
const examineTime = 45 * time.Second

// Examine reads some topics about the machine, in the order of the query, and changes nothing. It only fails if the BMC does
// not report the machine at all. Without TopicStage, it uses the system document that Identify has read.
func (c *Client) Examine(ctx context.Context, q bmcreport.Query) (bmcreport.Reading, error) {
	ctx, cancel := limitReading(ctx, examineTime)
	defer cancel()

	reading, err := c.driver.examine(ctx, q)

	return reading, c.explain("examine the machine", err)
}

// limitReading ends shortly before ctx, so that the caller gets what has been read.
func limitReading(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, has := ctx.Deadline(); has {
		limit = min(limit, time.Until(deadline)*3/4)
	}

	return context.WithTimeoutCause(ctx, limit, errGaveUp)
}

// examination is one reading over Redfish.
type examination struct {
	bmcreport.Reading

	c      *Client
	vendor vendor
	sys    *systemDocument
	since  time.Time
	// These are nil until they are needed.
	manager    *json.RawMessage
	dellStatus *string
}

// topicReaders report whether their topic is known afterwards.
var topicReaders = map[bmcreport.Topic]func(*examination, context.Context) bool{
	bmcreport.TopicStage:     (*examination).readStage,
	bmcreport.TopicUpdate:    (*examination).readUpdate,
	bmcreport.TopicFaults:    (*examination).readFaults,
	bmcreport.TopicLog:       (*examination).readLog,
	bmcreport.TopicBootOrder: (*examination).readBootOrder,
	bmcreport.TopicSettings:  (*examination).readPendingSettings,
}

func (c redfish) examine(ctx context.Context, q bmcreport.Query) (bmcreport.Reading, error) {
	m, sys := c.recallSystem()
	if sys == nil || slices.Contains(q.Topics, bmcreport.TopicStage) {
		var err error
		if m, sys, err = c.system(ctx); err != nil {
			return bmcreport.Reading{}, err
		}
	}

	e := &examination{c: c.Client, vendor: m.vendor, sys: sys, since: q.Since}
	e.Power = string(powerState(sys.PowerState))

	for _, topic := range q.Topics {
		if topicReaders[topic](e, ctx) {
			e.Known = append(e.Known, topic)
		}
	}

	return e.Reading, nil
}

// recallSystem returns nil before Identify.
func (c *Client) recallSystem() (*machine, *systemDocument) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.chosen == nil || c.chosen.identified == nil {
		return nil, nil
	}

	return c.chosen, c.chosen.identified.sys
}

// readDocument returns nil for a resource that has no path, or cannot be read.
func (c *Client) readDocument(ctx context.Context, path string) (raw json.RawMessage) {
	if path != "" {
		c.glance(ctx, path, &raw)
	}

	return raw
}

// linkAt returns the path that a property of a document refers to, or "".
func linkAt(document json.RawMessage, keys ...string) string {
	return string(*schema[link](descend(document, keys...)))
}

func (e *examination) readManager(ctx context.Context) json.RawMessage {
	if e.manager == nil {
		e.manager = new(e.c.readDocument(ctx, e.sys.managerPath()))
	}

	return *e.manager
}

func (s *systemDocument) managerPath() string {
	if managers := s.Links.value.Managers; len(managers) > 0 {
		return string(managers[0])
	}

	return ""
}
