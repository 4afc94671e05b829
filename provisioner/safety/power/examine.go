package power

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
)

// examiner is a Client that can tell what its machine is doing.
type examiner interface {
	Examine(ctx context.Context, q bmcreport.Query) (bmcreport.Reading, error)
}

var _ examiner = (*bmc.Client)(nil)

// examineTimeout limits a reading with its login, because a job does not watch its node meanwhile.
const examineTimeout = time.Minute

func examine(ctx context.Context, client Client, q bmcreport.Query) (bmcreport.Reading, error) {
	if e, can := client.(examiner); can {
		return e.Examine(ctx, q)
	}

	return bmcreport.Reading{}, nil
}

// Examine reads the machine of a node in a session of its own. It saves the many requests that identify the machine, so the
// result may explain or delay something, but permits nothing (I1).
func (b BMCs) Examine(ctx context.Context, n inventory.Node, q bmcreport.Query) (bmcreport.Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()

	client, err := b.Connect(ctx, n)
	if err != nil {
		return bmcreport.Reading{}, err
	}

	reading, err := examine(ctx, client, q)

	return reading, errors.Join(err, client.Close(ctx))
}

// ExamineBriefly is for a plan, which must not wait long for what it can do without.
func (s *Session) ExamineBriefly(ctx context.Context, topics ...bmcreport.Topic) bmcreport.Reading {
	ctx, cancel := context.WithTimeout(ctx, 12*time.Second)
	defer cancel()

	return s.examine(ctx, topics...)
}

// examine leaves unknown what cannot be read.
func (s *Session) examine(ctx context.Context, topics ...bmcreport.Topic) bmcreport.Reading {
	reading, _ := examine(ctx, s.client, bmcreport.Ask(topics...)) // the BMC has just answered, and the next request reports its failure

	return reading
}

// UpdateError refuses to cut the power during a firmware update (I30).
type UpdateError struct {
	Reading bmcreport.Reading
}

func (e *UpdateError) Error() string {
	return e.Reading.DescribeActivity() + ", so its power is not cut"
}

// updateCheckAge lets the check before the boot override also serve the power cut that follows it.
const updateCheckAge = 30 * time.Second

// RefuseUpdate returns an *UpdateError if the machine is on, and its BMC shows a firmware update, or fails to show its tasks.
func (s *Session) RefuseUpdate(ctx context.Context) error {
	if s.interruptsUpdate || s.Identity.PowerState == bmc.Off || time.Since(s.sawNoUpdate) < updateCheckAge {
		return nil
	}

	reading := s.examine(ctx, bmcreport.TopicUpdate)
	if err := ctx.Err(); err != nil {
		return err
	}
	if reading.MayBeUpdating() {
		return &UpdateError{reading}
	}

	s.sawNoUpdate = time.Now()

	return nil
}

// InterruptUpdate is for an operator who was shown the update, and has confirmed the power cut.
func (s *Session) InterruptUpdate() { s.interruptsUpdate = true }

// AwaitUpdate waits for the end of the update that has refused a power cut. It returns an *UpdateError if that has not come
// within bmcreport.UpdateTimeouts times the timeout of a boot.
func (b BMCs) AwaitUpdate(ctx context.Context, n inventory.Node, running *UpdateError, timeout time.Duration) error {
	deadline := time.Now().Add(bmcreport.UpdateTimeouts * timeout)

	for time.Now().Before(deadline) {
		if err := clock.Sleep(ctx, bmcreport.ChooseInterval(timeout)); err != nil {
			return err
		}

		// A BMC that restarts in its own update is silent, which is not the end.
		switch reading, _ := b.Examine(ctx, n, bmcreport.Ask(bmcreport.TopicUpdate)); {
		case reading.MayBeUpdating():
			running = &UpdateError{reading}
		case reading.Knows(bmcreport.TopicUpdate):
			return nil
		}
	}

	return running
}
