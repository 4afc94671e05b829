package power

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/inventory"
)

// reporter is a BMC that gives one reading until a time, and then knows that there is no update.
type reporter struct {
	Client
	reading bmcreport.Reading
	until   time.Time
}

func (r reporter) Close(context.Context) error { return nil }

func (r reporter) Examine(context.Context, bmcreport.Query) (bmcreport.Reading, error) {
	if time.Now().Before(r.until) {
		return r.reading, nil
	}

	return bmcreport.Reading{Known: []bmcreport.Topic{bmcreport.TopicUpdate}}, nil
}

func TestI30ThePowerIsHeldUntilTheBMCShowsThatNothingIsUpdating(t *testing.T) {
	t.Parallel()

	const lasts = 30 * time.Minute

	for name, tt := range map[string]struct {
		reading bmcreport.Reading
		holds   bool
	}{
		"an update":           {bmcreport.Reading{Update: "BIOS"}, true},
		"an unreadable list":  {bmcreport.Reading{UpdateUnread: "500"}, true},
		"a BMC without tasks": {bmcreport.Reading{}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := reporter{reading: tt.reading, until: time.Now().Add(lasts)}
			session := &Session{client: client}
			session.Identity.PowerState = bmc.On

			refusal, holds := errors.AsType[*UpdateError](session.RefuseUpdate(t.Context()))
			if holds != tt.holds {
				t.Fatalf("%s holds the power: %t", name, holds)
			}
			if !holds {
				return
			}

			bmcs := BMCs{Dial: func(context.Context, inventory.Node) (Client, error) { return client, nil }}
			node := inventory.Node{BMC: inventory.BMC{Address: "bmc"}}

			if err := bmcs.AwaitUpdate(t.Context(), node, refusal, 20*time.Minute); err != nil || time.Now().Before(client.until) {
				t.Errorf("%s: the wait has ended %s early: %v", name, time.Until(client.until), err)
			}
		})
	}
}
